import { store } from "../lib/store";
import { Button } from "./basics";

const message = store("");
let timer: number | undefined;

export function toast(text: string) {
  message.set(text);
  clearTimeout(timer);
  timer = setTimeout(() => message.set(""), 6000);
}

export const Toast = () => (
  <div class="toast" role="status">
    {message.use()}
  </div>
);

export async function copy(text: string, what: string) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // That API exists only on HTTPS and localhost.
    const write = (event: ClipboardEvent) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    addEventListener("copy", write);
    const copied = document.execCommand("copy");
    removeEventListener("copy", write);
    if (!copied) return toast("The browser did not allow copying");
  }
  toast(`Copied ${what}`);
}

export const Command = ({ text, what = "the command" }: { text: string; what?: string }) => (
  <div class="command">
    <pre>{text}</pre>
    <Button kind="quiet" icon="copy" label={`Copy ${what}`} onClick={() => copy(text, what)} />
  </div>
);
