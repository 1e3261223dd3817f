// The topic jobs has three records in its only partition, and the share group "workers" has a member.
const assert = require("node:assert/strict");
const { api, base64, browserTest, cli, eventually, press, produce, rows, see, submit } = require("./helpers");

const cells = (page, table) => page.getByLabel(table, { exact: true }).locator("tbody td").allInnerTexts();

browserTest("a share group shows its members, start offsets and lag, and can be reset", "root", async (page) => {
  cli("group", "reset", "idle", "--share", "--topic", "jobs", "--to", "1", "--yes");
  await page.goto("groups");
  await page
    .locator("tr", { hasText: /^workers/ })
    .getByText("Share", { exact: true })
    .waitFor();
  await page.goto("groups/detail?name=workers");
  await see(page, "jobs: 0");
  await see(page, "Assignor: simple");

  await page.goto("groups/detail?name=idle");
  await see(page, "Start offset");
  await see(page, "No workers");
  await see(page, "Unfinished jobs");
  await see(page, "share.record.lock.duration.ms");
  await see(page, "failed jobs are discarded");
  cli("group", "alter", "idle", "--set", "errors.deadletterqueue.topic.name=dlq.idle");
  await page.reload();
  await see(page, "No such topic: dlq.idle");
  const shows = (...want) =>
    eventually(async () =>
      assert.deepEqual(
        (await cells(page, "Offsets")).map((text) => text.trim()),
        want,
      ),
    );
  await shows("jobs", "0", "0", "0", "1", "3", "2");
  await press(page, "Reset offsets");
  await page.getByLabel("Reset to").selectOption("earliest");
  await see(page, "Reads 1 again");
  await submit(page);
  await shows("jobs", "0", "0", "0", "0", "3", "3");
  await eventually(async () => {
    const plan = await api("group/preview", { group: "workers", topic: "jobs", to: "earliest" });
    await assert.rejects(api("group/reset", plan), /active members/); // its start offset may be set in between
  });
});

browserTest("Replay sends a dead letter back to its source, unless it has no copy", "root", async (page) => {
  cli("topic", "create", "dlq.jobs");
  cli("topic", "create", "mail", "-p", "3");
  const header = (name, value) => ({ name: base64(name), value: base64(value) });
  const facts = { topic: "mail", partition: "2", offset: "0", group: "senders", "delivery.count": "5", message: "no" };
  const added = Object.entries(facts).map(([name, value]) => header(`__dlq.errors.${name}`, value));
  const trace = header("trace", "7");
  await produce("dlq.jobs", 0, [
    { key: "k", value: "v", headers: [trace, ...added] },
    { headers: added },
    { key: "k", headers: [...added, header("chronik-dlq-omitted", "too large")] },
  ]);
  await page.goto("topics/dlq.jobs?r=dlq.jobs/0/0");
  await press(page, "Replay");
  await see(page, "not only senders");
  await submit(page);
  await see(page, "Produced to mail, partition 2, offset 0");
  const { key, value, headers } = await api("topics/mail/records/2-0");
  assert.deepEqual([key, value], [base64("k"), base64("v")]);
  assert.deepEqual(headers, [trace, header("chronik-replayed-from", "dlq.jobs/0/0")]);

  for (const offset of [1, 2]) {
    await page.goto(`topics/dlq.jobs?r=dlq.jobs/0/${offset}`);
    await press(page, "Replay");
    await see(page, "has no copy of the record");
    assert.ok(await page.locator("form [type=submit]").isDisabled());
  }
  await page.getByRole("dialog").getByRole("link", { name: "mail/2/0" }).click();
  await page.waitForURL(/topics\/mail/);
  await press(page, "Replay");
  assert.ok(await page.locator("form [type=submit]").isEnabled());
});

browserTest("a queue counts its own failed jobs, and links to them with their reasons", "root", async (page) => {
  const facts = { topic: "mail", partition: "0", offset: "0", group: "other", "delivery.count": "5", message: "no" };
  const headers = Object.entries(facts).map(([name, value]) => ({
    name: base64(`__dlq.errors.${name}`),
    value: base64(value),
  }));
  await produce("dlq.shared", 0, [{ headers }]);
  await page.goto("groups/detail?name=resizers");
  await page.getByRole("link", { name: "3 failed jobs in dlq.shared", exact: true }).click();
  await rows(page, 3);
  for (const text of await page.locator("td.value").allInnerTexts())
    assert.match(text, /Offset rejected by client.*images\/0\/\d, delivered 1 time.*no copy/s);
  await page.locator("tr.record").first().click();
  await see(page, "has no copy of the job's value");
  assert.doesNotMatch(await page.innerText(".detail"), /tombstone/i);
  for (const name of await page.locator(".headers dt").all())
    assert.ok((await name.boundingBox()).height < 24, `${await name.innerText()} is broken across lines`);
  await page.goto("search?topic=dlq.shared");
  await rows(page, 4);
  assert.doesNotMatch(await page.innerText(".records"), /tombstone/);

  await page.goto("topics/dlq.shared");
  await press(page, "Delete");
  await see(page, "A share group that uses it (resizers) will hold its failed jobs");
});
