import { type ComponentChildren, options, render } from "preact";
import { App } from "./App";
import { neutral } from "./lib/format";

function neutralChildren(children: ComponentChildren): ComponentChildren {
  if (typeof children === "string") return neutral(children);
  return Array.isArray(children) ? children.map(neutralChildren) : children;
}

// Clients choose the names of groups, fields and much else, so no text on a page may change the direction of writing.
options.vnode = ({ props }) => {
  if (props.children) props.children = neutralChildren(props.children);
};

const root = document.getElementById("app");
if (root) render(<App />, root);
