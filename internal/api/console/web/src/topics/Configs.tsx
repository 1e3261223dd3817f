import { useState } from "preact/hooks";
import { type Config, describeConfigs, previewConfig, setConfig, topicResource } from "../api/kafka";
import { bytes, duration, label } from "../lib/format";
import { useResource } from "../lib/resource";
import { replaceParams, useParams } from "../lib/router";
import { Badge, Button, Card, Failure, FilterInput, Loaded, Notice } from "../ui/basics";
import { FormDialog, Input, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";

const isOverride = (config: Config) => config.Source === "DYNAMIC_TOPIC_CONFIG";

/** A time or a size in a unit that a person can check. */
function readable(name: string, value: string | null): string {
  const n = Number(value);
  if (!value || !/\.(ms|bytes)$/.test(name) || Number.isNaN(n)) return "";
  if (n === -1 || n > 2 ** 62) return "no limit";
  return n <= 0 ? "" : name.endsWith(".ms") ? duration(n) : bytes(n);
}

/** Sets a config, or resets it. The node says what that deletes, and the user must agree to it. */
function Change({
  topic,
  config: { Name, Value, Documentation },
  reset,
}: {
  topic: string;
  config: Config;
  reset?: boolean;
}) {
  const [typed, setTyped] = useState(Value ?? "");
  const [agreedTo, setAgreedTo] = useState<string>();
  const preview = useResource(
    (signal) => previewConfig({ topic, name: Name, value: reset ? null : typed }, signal),
    [typed],
  );
  const { value = null, effects = [] } = preview.error ? {} : (preview.data ?? {});
  const warning = effects.join(" ");
  const save = async () => {
    await setConfig(topicResource(topic), Name, value);
    return `${reset ? "Reset" : "Changed"} ${Name} of ${topic}`;
  };
  return (
    <FormDialog
      title={`${reset ? "Reset" : "Change"} ${Name} of ${topic}`}
      submit={reset ? "Reset" : "Save"}
      danger={warning !== ""}
      disabled={preview.loading || preview.error !== undefined || (warning !== "" && agreedTo !== warning)}
      onSubmit={save}
    >
      <p class="muted">{Documentation}</p>
      {reset ? (
        <p>The topic will use the cluster's default.</p>
      ) : (
        <Input
          label="Value"
          value={typed}
          hint={readable(Name, value)}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      )}
      <Failure error={preview.error} />
      {warning && <Notice tone="warn">{warning}</Notice>}
      {warning && (
        <label class="checkbox">
          <input
            type="checkbox"
            checked={agreedTo === warning}
            onChange={(event) => setAgreedTo(event.currentTarget.checked ? warning : undefined)}
          />
          <span>I understand. Deleted data cannot be brought back.</span>
        </label>
      )}
    </FormDialog>
  );
}

export function Configs({ topic, editable }: { topic: string; editable: boolean }) {
  const match = useParams().get("match") ?? "";
  const configs = useResource((signal) => describeConfigs(topicResource(topic), signal), [topic]);
  const actions = (config: Config) =>
    !config.ReadOnly && (
      <>
        {isOverride(config) && (
          <Button
            kind="quiet"
            label={`Reset ${config.Name}`}
            onClick={() => openDialog(<Change topic={topic} config={config} reset />)}
          >
            Reset
          </Button>
        )}
        <Button
          kind="quiet"
          label={`Edit ${config.Name}`}
          onClick={() => openDialog(<Change topic={topic} config={config} />)}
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
