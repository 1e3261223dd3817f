// The cluster has the source "old", which is another cluster with two records in its topic events.
const assert = require("node:assert/strict");
const { api, browserTest, cli, eventually, open, password, press, rows, see } = require("./helpers");

const source = JSON.parse(process.env.CHRONIK_SOURCE);

const shows = (page, name, value) =>
  eventually(async () =>
    assert.equal(await page.locator(".stats > div", { hasText: name }).locator("dd").innerText(), value),
  );

browserTest("a mirror topic is read-only, and shows its lag and why it has stopped", "root", async (page) => {
  cli("mirror", "add", "old", "events", "-c", "search.enable=true");
  await api("users", { user: "reader", password });
  cli("acl", "create", "reader", "describe", "--topic", "events");
  await page.goto("topics");
  await page.locator("tr", { hasText: "events" }).getByText("Mirror", { exact: true }).waitFor();
  await page.goto("topics/events?tab=partitions");
  await shows(page, "Read-only mirror of", "old");
  await shows(page, "Mirror lag", "0");
  await page.getByRole("button", { name: "Delete" }).waitFor();
  assert.equal(await page.getByRole("button", { name: /Produce|Add partitions/ }).count(), 0);
  await assert.rejects(api("topics/events/records", { records: [{ value: "" }] }), /mirror topic is read-only/);

  await page.goto("search?topic=events");
  await rows(page, 2);
  await press(page, "Live tail");
  process.kill(source.pid, "SIGKILL");
  await see(page, "mirror topic events is in state unreachable");
  await page.goto("topics/events");
  await rows(page, 2);
  await see(page, "1 partition stopped: unreachable");
  await see(page, source.kafka);
  await shows(page, "Mirror lag", "Unknown");
  await press(page, "Runbook");
  await see(page, "Start the source");
  await page.goto("search?topic=events");
  await see(page, "mirror topic events is in state unreachable");
  await page.goto("topics");
  await see(page, "Mirror stopped");
  assert.doesNotMatch(await page.innerText("table"), /Healthy/);

  const reader = await open("reader");
  await reader.page.goto("topics/events");
  await see(reader.page, "The source does not respond.");
  for (const path of ["topics", "topics/events"]) {
    const response = JSON.stringify(await api(path, undefined, "reader"));
    assert.match(response, /"state":"unreachable"/);
    assert.ok(!response.includes(source.kafka), response);
  }
  assert.deepEqual(reader.offenses, []);
});
