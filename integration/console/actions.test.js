// Three nodes without a shared object store. Each dialog must say what it will do. The last test stops a node.
const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const { api, browserTest, cli, eventually, fill, nodes, press, produce, see, submit } = require("./helpers");

const heading = (page, name) => page.getByRole("dialog").getByRole("heading", { name, exact: true }).waitFor();
const closed = (page) => page.locator("dialog").waitFor({ state: "detached" });
const inRow = (page, text, name) =>
  page.locator("tr", { hasText: text }).getByRole("button", { name, exact: true }).first().click();

browserTest("a reset counts the partitions without a commit, as the lag does", "root", async (page) => {
  cli("topic", "create", "orders", "-p", "3", "-c", "search.enable=true");
  for (const partition of [0, 1, 2]) await produce("orders", partition, Array(100).fill({ value: "v" }));
  cli("group", "reset", "billing", "--topic", "orders", "-p", "0", "--to", "40");
  await page.goto("groups/detail?name=billing");
  await page.locator(".stats").getByText("260").waitFor();
  await press(page, "Reset offsets");
  await heading(page, "Reset the offsets of billing");
  await page.getByLabel("Reset to").selectOption("latest");
  await see(page, "Skips 260 records");
});

browserTest("no dialog outlives its page", "root", async (page) => {
  await page.goto("topics");
  await page.getByRole("link", { name: "orders" }).click();
  await page.getByRole("link", { name: "Configs" }).click();
  for (const leave of [() => page.goBack(), () => page.evaluate(() => history.go(-2))]) {
    await press(page, "Edit retention.ms");
    await heading(page, "Change retention.ms of orders");
    await leave();
    await closed(page);
    await page.getByRole("link", { name: /^(Configs|orders)$/ }).click();
  }
  await press(page, "Delete");
  await heading(page, "Delete topic orders");
  await page.getByRole("link", { name: "Groups", exact: true, includeHidden: true }).dispatchEvent("click");
  await closed(page);
});

browserTest("a change of a config says what it deletes", "root", async (page) => {
  await page.goto("topics/orders?tab=configs");
  await press(page, "Reset search.enable");
  await see(page, "The search index will be deleted");
  assert.ok(await page.locator("form [type=submit]").isDisabled());
  await press(page, "Cancel");
  await press(page, "Edit retention.ms");
  for (const [typed, said] of [
    ["0d", "All records will be deleted"],
    ["soon", "must be a duration such as 12h or 3 days"],
    ["3 days", "Records older than 3 days will be deleted"],
  ]) {
    await fill(page, "Value", typed);
    await see(page, said);
  }
  await page.getByLabel("I understand").check();
  await submit(page);
  await see(page, "259200000");

  await page.goto("topics");
  await press(page, "Create topic");
  await fill(page, "Name", "brief");
  await fill(page, "Retention", "0d");
  await submit(page);
  await see(page, "A retention of 0 deletes records");
  await fill(page, "Retention", "3 days");
  await submit(page);
  await see(page, "Created topic brief");
  assert.match(cli("topic", "describe", "brief"), /259200000/);
  cli("topic", "delete", "brief", "orders");
});

browserTest("super users are marked, and a backup that would be partial is not offered", "root", async (page) => {
  await api("users", { user: "plain", password: "another password" });
  await page.goto("access");
  await page.locator("tr", { hasText: "root" }).getByText("Super user").waitFor();
  assert.doesNotMatch(await page.locator("tr", { hasText: "plain" }).innerText(), /Super user/);
  await page.goto("cluster");
  await press(page, "Back up now");
  await see(page, "A backup would be partial, because the object store is inside this node's data directory");
  assert.ok(await page.locator("form [type=submit]").isDisabled());
});

browserTest("editing a tenant's limit does not undo its suspension", "root", async (page) => {
  cli("tenant", "create", "late");
  await page.goto("access?tab=tenants");
  await inRow(page, "late", "Edit");
  await fill(page, "Partitions", "200");
  cli("tenant", "suspend", "late");
  await submit(page);
  await see(page, "Saved tenant late");
  await page.locator("tr", { hasText: "of 200" }).getByText("Suspended").waitFor();
});

browserTest("a drain shows its progress and its end, and stops when it is told to", "root", async (page) => {
  const Topics = [
    { Topic: "heavy", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: [{ Partition: 0, Replicas: [3] }] },
  ];
  await api("kafka/CreateTopics", { Topics, TimeoutMillis: 15_000 });
  for (let n = 0; n < 8; n++) await produce("heavy", 0, [{ value: randomBytes(900_000) }]);
  cli("cluster", "config", "set", "follower.replication.throttled.rate=1kB");
  await page.goto("cluster");
  const drain = async () => {
    await inRow(page, "Broker 3", "Drain");
    await submit(page);
    await see(page, /Broker 3 is draining: .*1 replicas left; copying 1 partition, \d+% done/);
  };
  await drain();
  assert.doesNotMatch(await page.innerText("main"), /`/);
  await page.locator(".notice code").first().waitFor();
  await inRow(page, "heavy-0", "Cancel");
  await heading(page, "Cancel the reassignment of heavy-0");
  await see(page, "Broker 3 is draining, so this move will start again");
  await page.keyboard.press("Escape");
  await inRow(page, "Broker 3", "Undo drain");
  await submit(page);
  await see(page, "No partition is being reassigned");
  assert.deepEqual((await api("topics/heavy")).partitions[0].replicas, [3]);

  await drain();
  cli("cluster", "config", "delete", "follower.replication.throttled.rate");
  await see(page, "Broker 3 is drained");
  await see(page, "chronik cluster remove 3");
  assert.match(cli("cluster", "drain", "3", "--wait"), /Broker 3 is drained/);
  process.kill(nodes[2].pid, "SIGTERM");
  await eventually(async () =>
    assert.match(await page.locator("tr", { hasText: "Broker 3" }).innerText(), /Down\s*Drained/),
  );
});
