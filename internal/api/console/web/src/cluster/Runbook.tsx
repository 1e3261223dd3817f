import { useResource } from "../lib/resource";
import { Loaded } from "../ui/basics";
import { Dialog } from "../ui/Dialog";
import { Command } from "../ui/toast";

async function load(name: string, signal: AbortSignal) {
  const response = await fetch(`/console/assets/runbooks/${name}.md`, { signal });
  if (!response.ok) throw new Error(`The runbook failed to load with status ${response.status}`);
  return response.text();
}

/** Links lead into the manual, which the node does not serve, so they become text. */
const Inline = ({ text }: { text: string }) => (
  <>
    {text
      .replace(/\[([^\]]+)\]\([^)]+\)|\*\*/g, "$1")
      .split("`")
      .map((part, at) => (at % 2 ? <code key={at}>{part}</code> : part))}
  </>
);

/** As much of Markdown as the runbooks use. */
function Block({ text }: { text: string }) {
  if (text.startsWith("## ")) return <h2>{text.slice(3)}</h2>;
  if (text.startsWith("```")) return <Command text={text.replace(/^```.*\n|\n```$/g, "")} />;
  if (!text.startsWith("|"))
    return (
      <>
        {text.split(/\n(?=- |\d\. )/).map((item) => (
          <p key={item}>
            <Inline text={item} />
          </p>
        ))}
      </>
    );
  const [head = [], , ...rows] = text.split("\n").map((line) => line.split(/(?<!\\)\|/).slice(1, -1));
  return (
    <table>
      <thead>
        <tr>
          {head.map((cell) => (
            <th key={cell}>
              <Inline text={cell} />
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row[0]}>
            {row.map((cell) => (
              <td key={cell}>
                <Inline text={cell} />
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function Runbook({ name }: { name: string }) {
  const page = useResource((signal) => load(name, signal), [name]);
  const blocksOf = (text: string) => text.slice(text.indexOf("## ")).match(/```[\s\S]*?```|.+(\n.+)*/g) ?? [];
  return (
    <Dialog wide title={`Runbook: ${name}`}>
      <div class="prose">
        <Loaded from={page}>{(text) => blocksOf(text).map((block, at) => <Block key={at} text={block} />)}</Loaded>
        <small>The variables in these commands are explained in docs/operate/monitoring.md.</small>
      </div>
    </Dialog>
  );
}
