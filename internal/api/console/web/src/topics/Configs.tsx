import { useState } from "preact/hooks";
import { type Config, type ConfigResource, describeConfigs, setConfig } from "../api/kafka";
import { bytes, duration, label, withoutUnit } from "../lib/format";
import { useResource } from "../lib/resource";
import { replaceParams, useParams } from "../lib/router";
import { Badge, Button, Card, FilterInput, Loaded, Notice } from "../ui/basics";
import { confirm, FormDialog, Input, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";

const isOverride = (config: Config) => config.Source === "DYNAMIC_TOPIC_CONFIG";

/** A time or a size in a unit that a person can check. */
function readable(name: string, value: string | null): string {
  const n = Number(value);
  if (!value || !/\.(ms|bytes)$/.test(name) || Number.isNaN(n)) return "";
  if (n === -1 || n > 2 ** 62) return "no limit";
  return n <= 0 ? "" : name.endsWith(".ms") ? duration(n) : bytes(n);
}

/** Says what a change deletes, if anything. */
function lossOf({ Name, Value }: Config, next: string): string | undefined {
  const limit = (text: string | null) => (Number(text) < 0 ? Infinity : Number(text));
  const lower = next !== "" && limit(next) < limit(Value);
  const adds = (policy: string) => Name === "cleanup.policy" && next.includes(policy) && !Value?.includes(policy);
  if (Name === "delete.retention.ms" && lower)
    return `Tombstones older than ${duration(Number(next))} will be deleted.`;
  if (Name === "remote.storage.enable" && Value === "true" && next === "false")
    return "Records that are only in tiered storage may be deleted.";
  if (Name === "retention.ms" && lower) return `Records older than ${duration(Number(next))} will be deleted.`;
  if (Name === "retention.bytes" && lower)
    return `The oldest records beyond ${bytes(Number(next))} in each partition will be deleted.`;
  if (adds("compact")) return "Compaction will delete all but the latest record of each key.";
  if (adds("delete")) return "Records older than retention.ms will be deleted, even the latest of a key.";
  if (Name === "search.enable" && Value === "true" && next === "false")
    return "The search index will be deleted. The records stay.";
  return undefined;
}

function Edit({ resource, config }: { resource: ConfigResource; config: Config }) {
  const [value, setValue] = useState(config.Value ?? "");
  const [agreedTo, setAgreedTo] = useState<string>();
  const next = withoutUnit(config.Name, value.trim());
  const loss = lossOf(config, next);
  const save = () => setConfig(resource, config.Name, next).then(() => `Changed ${config.Name}`);
  return (
    <FormDialog
      title={config.Name}
      submit="Save"
      danger={loss !== undefined}
      disabled={loss !== undefined && agreedTo !== next}
      onSubmit={save}
    >
      <p class="muted">{config.Documentation}</p>
      <Input
        label="Value"
        value={value}
        hint={readable(config.Name, next)}
        onInput={(event) => setValue(event.currentTarget.value)}
      />
      {loss && <Notice tone="warn">{loss}</Notice>}
      {loss && (
        <label class="checkbox">
          <input
            type="checkbox"
            checked={agreedTo === next}
            onChange={(event) => setAgreedTo(event.currentTarget.checked ? next : undefined)}
          />
          <span>Delete this data. It cannot be undone.</span>
        </label>
      )}
    </FormDialog>
  );
}

const confirmReset = (resource: ConfigResource, { Name }: Config) =>
  confirm({
    title: `Reset ${Name}`,
    submit: "Reset",
    body: `The topic will use the cluster's default.${/^(retention|cleanup)\./.test(Name) ? " If that keeps less, records will be deleted." : ""}`,
    run: () => setConfig(resource, Name, null),
    done: `Reset ${Name}`,
  });

export function Configs({ resource, editable }: { resource: ConfigResource; editable: boolean }) {
  const match = useParams().get("match") ?? "";
  const configs = useResource((signal) => describeConfigs(resource, signal), [resource]);
  const actions = (config: Config) =>
    !config.ReadOnly && (
      <>
        {isOverride(config) && (
          <Button kind="quiet" label={`Reset ${config.Name}`} onClick={() => confirmReset(resource, config)}>
            Reset
          </Button>
        )}
        <Button
          kind="quiet"
          label={`Edit ${config.Name}`}
          onClick={() => openDialog(<Edit resource={resource} config={config} />)}
        >
          Edit
        </Button>
      </>
    );
  return (
    <Card actions={<FilterInput label="Filter configs" value={match} onInput={(match) => replaceParams({ match })} />}>
      <Loaded from={configs}>
        {(all) => (
          <Table
            label="Configs"
            empty="No config matches."
            rows={all
              .filter((c) => c.Name.includes(match.toLowerCase()))
              .sort((a, b) => Number(isOverride(b)) - Number(isOverride(a)))}
            columns={[
              {
                title: "Name",
                cell: (c) => (
                  <>
                    <b class="dotted">{c.Name.split(/(?<=\.)/).flatMap((part) => [part, <wbr />])}</b>
                    <small class="minor">{c.Documentation}</small>
                  </>
                ),
              },
              {
                title: "Value",
                cell: (c) => (
                  <>
                    <span class="mono breakable">{c.Value}</span>
                    <small>{readable(c.Name, c.Value)}</small>
                  </>
                ),
              },
              {
                title: "Source",
                minor: true,
                cell: (c) => (
                  <Badge tone={isOverride(c) ? "accent" : "plain"}>{label(c.Source.replace("_CONFIG", ""))}</Badge>
                ),
              },
              editable && { title: "Actions", kind: "actions", cell: actions },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
