import { type ComponentChildren, toChildArray } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { isPermanent } from "../api/client";
import { sentence } from "../lib/format";
import { type Resource, reloadAll } from "../lib/resource";
import { href } from "../lib/router";
import { Icon, type IconName } from "./Icon";

export interface Parent {
  children?: ComponentChildren;
}

export type Tone = "good" | "warn" | "bad" | "accent" | "plain";

interface ButtonProps extends Parent {
  onClick: (event: MouseEvent) => void;
  icon?: IconName;
  kind?: "primary" | "danger" | "quiet";
  /** The name of a button that has only an icon, or whose text needs its context. */
  label?: string;
  pressed?: boolean;
  disabled?: boolean;
}

export const Button = ({ icon, kind, label, pressed, children, ...rest }: ButtonProps) => (
  <button
    type="button"
    class={`button ${kind ?? ""} ${children ? "" : "square"}`}
    aria-label={label}
    title={label}
    aria-pressed={pressed}
    {...rest}
  >
    {icon && <Icon name={icon} />}
    {children}
  </button>
);

export const Badge = ({ tone = "plain", children }: Parent & { tone?: Tone }) => (
  <span class={`badge ${tone}`}>{children}</span>
);

/** The node writes commands and flags in backticks. Other backticks may be a user's text, and stay. */
export const WithCommands = ({ children }: Parent) => (
  <>
    {toChildArray(children).map((child) =>
      typeof child === "string"
        ? child.split(/`((?:chronik |--)[^`]+)`/).map((part, at) => (at % 2 ? <code key={at}>{part}</code> : part))
        : child,
    )}
  </>
);

export const Notice = ({ tone, action, children }: Parent & { tone: Tone; action?: ComponentChildren }) => (
  <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
    <Icon name={tone === "good" ? "ok" : tone === "warn" || tone === "bad" ? "warning" : "info"} />
    <div>
      <WithCommands>{children}</WithCommands>
    </div>
    {action}
  </div>
);

export const Failure = ({ error, stale }: { error?: Error; stale?: boolean }) =>
  error ? (
    <Notice tone="bad" action={!isPermanent(error) && <Button onClick={reloadAll}>Retry</Button>}>
      {sentence(error.message)}
      {stale && <p class="muted">What you see below is from the last request that succeeded.</p>}
    </Notice>
  ) : null;

export const Skeleton = () => (
  <div class="skeleton" role="status" aria-label="Loading">
    {[0, 1, 2, 3, 4].map((line) => (
      <span key={line} />
    ))}
  </div>
);

export function Loaded<T>({ from, children }: { from: Resource<T>; children: (data: T) => ComponentChildren }) {
  return (
    <>
      <Failure error={from.error} stale={from.data !== undefined} />
      {from.data !== undefined ? children(from.data) : !from.error && <Skeleton />}
    </>
  );
}

export const Empty = ({ icon, title, children }: Parent & { icon: IconName; title: string }) => (
  <div class="empty">
    <span class="empty-icon">
      <Icon name={icon} />
    </span>
    <h2>{title}</h2>
    {children}
  </div>
);

export function useTitle(title: string) {
  useLayoutEffect(() => {
    document.title = `${title} · Chronik`;
  }, [title]);
}

interface PageProps extends Parent {
  title: string;
  /** The path and title of the list that this page is part of. */
  under?: [string, string];
  badges?: ComponentChildren;
  actions?: ComponentChildren;
}

export function Page({ title, under, badges, actions, children }: PageProps) {
  useTitle(title);
  return (
    <div class="page">
      <div class="page-head">
        {under && (
          <a class="crumb" href={href(under[0])}>
            {under[1]} <Icon name="right" />
          </a>
        )}
        <h1>{title}</h1>
        {badges}
        <div class="actions">{actions}</div>
      </div>
      {children}
    </div>
  );
}

export const Card = ({ title, actions, children }: Parent & { title?: string; actions?: ComponentChildren }) => (
  <div class="card">
    {(title || actions) && (
      <div class="card-head">
        {title && <h2>{title}</h2>}
        {actions}
      </div>
    )}
    {children}
  </div>
);

export const Stats = ({ of }: { of: Record<string, ComponentChildren> }) => (
  <dl class="stats">
    {Object.entries(of).map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
);

interface TabsProps {
  label: string;
  tabs: string[];
  current: string;
  link: (tab: string) => string;
  titleOf?: (tab: string) => string;
}

export const Tabs = ({ label, tabs, current, link, titleOf = sentence }: TabsProps) => (
  <nav class="tabs" aria-label={label}>
    {tabs.map((tab) => (
      <a key={tab} href={link(tab)} aria-current={tab === current ? "page" : undefined}>
        {titleOf(tab)}
      </a>
    ))}
  </nav>
);

export function Segments<T extends string>(props: { options: T[]; current: T; onChoose: (option: T) => void }) {
  return (
    <div class="segments">
      {props.options.map((option) => (
        <button
          type="button"
          key={option}
          aria-pressed={option === props.current}
          onClick={() => props.onChoose(option)}
        >
          {option}
        </button>
      ))}
    </div>
  );
}

export const FilterInput = (props: { label: string; value: string; onInput: (value: string) => void }) => (
  <label class="filter-input">
    <Icon name="search" />
    <input
      data-search
      aria-label={props.label}
      placeholder={props.label}
      spellcheck={false}
      value={props.value}
      onInput={(event) => props.onInput(event.currentTarget.value)}
    />
  </label>
);

export const Meter = ({ part, tone = "accent" }: { part: number; tone?: Tone }) => (
  <span class={`meter ${tone}`}>
    <span style={{ width: `${Math.min(part || 0, 1) * 100}%` }} />
  </span>
);
