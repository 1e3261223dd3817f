import { useState } from "preact/hooks";
import { get } from "../api/client";
import { plural } from "../lib/format";
import { useResource } from "../lib/resource";
import { href } from "../lib/router";
import { Card, Empty, FilterInput, Loaded, Page } from "../ui/basics";
import { Table } from "../ui/Table";

export const subjectHref = (name: string, version?: number) => href("schemas/detail", { name, version });

const NoSubjects = () => (
  <Empty icon="search" title="No schemas">
    <p>
      Set <code>schema.registry.url</code> of a serializer to <code>{location.origin}/registry</code>, or run{" "}
      <code>chronik schema register</code>.
    </p>
  </Empty>
);

export function SchemasPage() {
  const subjects = useResource((signal) => get<string[]>("subjects", signal), [], { every: 15_000 });
  const [match, setMatch] = useState("");
  return (
    <Page title="Schemas">
      <Card
        actions={
          <>
            <FilterInput label="Filter subjects" value={match} onInput={setMatch} />
            <span class="muted actions">{subjects.data && plural(subjects.data.length, "subject")}</span>
          </>
        }
      >
        <Loaded from={subjects}>
          {(names) => (
            <Table
              label="Subjects"
              rows={names.filter((name) => name.toLowerCase().includes(match.toLowerCase()))}
              empty={match ? "No subject matches." : <NoSubjects />}
              columns={[{ title: "Subject", cell: (name) => <a href={subjectHref(name)}>{name}</a> }]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
