// One node. Each part of the search screen must come from the same moment.
const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { agreedCount, copiedLink, countOf, listed, withLinesArriving } = require("./agreement");
const { browserTest, cli, eventually, fill, indexed, open, press, produce, rows, see, submit } = require("./helpers");

const create = (topic, partitions = 1, ...flags) =>
  cli("topic", "create", topic, "-p", String(partitions), "-c", "search.enable=true", ...flags);
const lines = (count, fields) => Array.from({ length: count }, (_, n) => ({ value: JSON.stringify(fields(n)) }));
const at = (ms) => ({ "@timestamp": new Date(ms).toISOString() });
const counts = (page, count) => eventually(async () => assert.equal(await countOf(page), count));

async function load(topic, records) {
  create(topic);
  await produce(topic, 0, records);
  await indexed(topic, records.length);
}

async function saveAndReopen(page, name, window = "") {
  await press(page, "Saved");
  await press(page, "Save this search");
  await fill(page, "Name", name);
  await fill(page, "Window", window);
  await submit(page);
  await see(page, `Saved the search ${name}`);
  await page.goto("search?topic=logs");
  await press(page, "Saved");
  await page.getByRole("link", { name, exact: true }).click();
}

browserTest("the count, the rows, the export and a link agree while lines arrive", "root", async (page) => {
  create("logs", 3);
  await produce(
    "logs",
    0,
    lines(120, () => ({ level: "error", message: "early" })),
  );
  await indexed("logs", 120);
  await withLinesArriving("logs", 3, async () => {
    await page.goto("search?topic=logs&from=-5m&q=level:error+");
    const count = await agreedCount(page);
    assert.ok(count >= 120);
    await page.getByTitle("Show the top values of message").click();
    await page.locator(".facet-value[title=early]").waitFor();
    assert.equal(await countOf(page), count, "after adding a facet");
    await page.getByRole("link", { name: "Topics", exact: true }).click();
    await see(page, "Create topic");
    await page.goBack();
    assert.deepEqual([await countOf(page), (await listed(page)).length], [count, count], "after Back");

    await press(page, "Live tail");
    await eventually(async () => {
      assert.ok((await page.locator("tr.record").count()) > count + 20);
    });
    await countOf(page);
    const [total, shown] = await page.evaluate(() => [
      Number.parseInt(document.querySelector(".total b").textContent, 10),
      document.querySelectorAll("tr.record").length,
    ]);
    assert.equal(total, shown, "during a tail");
    await press(page, "Live tail");
    await sleep(1000); // for a round that has begun
    assert.ok((await agreedCount(page)) > count + 20);
  });
});

browserTest("a time range does not move on after the search, in the query either", "root", async (page) => {
  const began = Date.now();
  await load(
    "aging",
    lines(41, (n) => at(began - (n === 0 ? 0 : 290_000))),
  );
  await page.clock.install();
  for (const params of ["from=-5m", "q=@timestamp:>now-5m+"]) {
    await page.clock.setSystemTime(began + 1);
    await page.goto(`search?topic=aging&${params}`);
    await counts(page, 41);
    await page.clock.setSystemTime(began + 17_000);
    assert.equal(await agreedCount(page), 41);
  }
});

browserTest("a link leaves out new topics and partitions, and works on 300 partitions", "root", async (page) => {
  create("wide-a", 300);
  for (const partition of [0, 150, 299])
    await produce(
      "wide-a",
      partition,
      lines(2, (n) => ({ n })),
    );
  await indexed("wide-a", 6);
  await page.goto("search?topic=wide-*");
  const grow = async () => {
    await load(
      "wide-b",
      lines(3, (n) => ({ n })),
    );
    cli("topic", "alter", "wide-a", "-p", "301");
    for (const partition of [7, 300])
      await eventually(() =>
        produce(
          "wide-a",
          partition,
          lines(1, (n) => ({ n })),
        ),
      );
    await indexed("wide-a", 8);
  };
  assert.equal(await agreedCount(page, grow), 6);

  await page.reload();
  await counts(page, 11);
  const link = await copiedLink(page);
  await page.goto(link.slice(0, -40));
  await see(page, "This link was cut off");
  cli("topic", "delete", "wide-a", "wide-b");
  await load(
    "wide-b",
    lines(3, (n) => ({ n })),
  );
  await page.goto(link);
  await see(page, "wide-b has been deleted");
  await rows(page, 0);
  await page.goto(`search?topic=wide-b&snapshot=${JSON.stringify({ "wide-b": { 0: 2 } })}`); // as 0.5 wrote it
  await rows(page, 2);
});

browserTest("a saved search opens with its time range and its words", "root", async (page) => {
  const now = Date.now();
  await load(
    "saved",
    lines(40, (n) => ({ ...at(now - n * 600_000 - 300_000), message: n % 2 ? "timeout payment" : "timeout" })),
  );
  for (const [name, params, count, window] of [
    ["dragged", `from=${now - 7_200_000}&to=${now - 1_800_000}`, 9],
    ["hour", "from=-1h", 6, "5m"],
    ["window", "", 9, "1h30m"],
    ["word", "q=timeout+", 40],
  ]) {
    await page.goto(`search?topic=saved&${params}`);
    await saveAndReopen(page, name, window);
    await page.waitForURL(/topic=saved/);
    await counts(page, count);
  }
  const input = page.getByRole("combobox", { name: "Search" });
  assert.equal(await input.inputValue(), "timeout ");
  await input.press("End");
  await input.pressSequentially("payment");
  await counts(page, 20);
});

browserTest("a read-only console does not offer to save", "root", async (page) => {
  await page.route("**/api/session", async (route) => {
    const response = await route.fetch();
    await route.fulfill({
      response,
      json: { ...(await response.json()), read_only: "this node runs with --console=read" },
    });
  });
  await page.goto("search?topic=saved");
  await press(page, "Saved");
  await page.getByRole("link", { name: "dragged" }).waitFor();
  assert.doesNotMatch(await page.innerText("dialog"), /Save this search|Delete/);
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

browserTest("the histogram says what it leaves out, and a line from 1970 does not squeeze it", "root", async (page) => {
  const times = [-600_000, -60_000, 3_600_000, 7_200_000].map((ms) => Date.now() + ms);
  await load(
    "clocks",
    [...times, 1000].map((ms) => ({ value: JSON.stringify(at(ms)) })),
  );
  await page.goto("search?topic=clocks&from=-15m");
  await counts(page, 4);
  await see(page, "The histogram leaves out 2 records whose time is in the future");
  await page.goto("search?topic=clocks");
  await see(page, "The histogram leaves out 1 record whose time is missing, or far from the others");
  await see(page, "2 min per bar");
});

browserTest("a tail starts over when its topic is created again", "root", async (page) => {
  for (const [topic, path] of [
    ["reborn", "search?topic=reborn&tail=1"],
    ["scanned", "topics/scanned?tail=1"],
  ]) {
    await load(
      topic,
      lines(20, () => ({ life: "first" })),
    );
    await page.goto(path);
    await rows(page, 20);
    cli("topic", "delete", topic);
    await load(
      topic,
      lines(3, () => ({ life: "second" })),
    );
    await rows(page, 3);
    assert.doesNotMatch(await page.innerText(".records"), /first/);
  }
});

browserTest("a suggestion finds as many records as it says", "root", async (page) => {
  await load(
    "services",
    lines(8, (n) => ({ service: n < 3 ? "api" : "search-api", mixed: n < 3 ? "api" : n < 5 ? "search api" : 504 })),
  );
  for (const field of ["service", "mixed"]) {
    await page.goto("search?topic=services");
    await page.locator(".facet .share").first().waitFor();
    await page.keyboard.type(`${field}:`);
    await page.getByRole("option", { name: /^api\s*3$/ }).click();
    await counts(page, 3);
  }
});

browserTest(
  "an opened record stays in place, keeps its columns, and is not replayed as broken JSON unawares",
  "root",
  async (page) => {
    await load(
      "busy",
      lines(5, (n) => ({ host: `web-${n}` })),
    );
    await page.goto("search?topic=busy&column=host&tail=1&r=busy/0/3");
    await page.locator(".fields").waitFor();
    await rows(page, 5);
    const top = async () => (await page.locator(".detail").boundingBox()).y;
    await produce(
      "busy",
      0,
      lines(40, () => ({ host: "new" })),
    );
    await rows(page, 45);
    const before = await top();
    assert.ok(before > 0 && before < 700, `the record is at ${before}`);
    await produce(
      "busy",
      0,
      lines(40, () => ({ host: "new" })),
    );
    await rows(page, 85);
    assert.ok(Math.abs((await top()) - before) < 2);

    await press(page, "Replay");
    await fill(page, "Value", '{"host":"web-3"');
    await see(page, "this value is not valid JSON");
    await page.getByRole("button", { name: "Produce anyway" }).waitFor();
    await press(page, "Cancel");
    await page.getByRole("link", { name: "Surrounding" }).click();
    await see(page, "Surrounding records in busy");
    await page.getByRole("columnheader", { name: "host" }).waitFor();
  },
);

browserTest("paging goes on past records that compaction has removed", "root", async (page) => {
  await load(
    "sparse",
    lines(120, (n) => ({ n })),
  );
  // The index drops such records soon after the log, so the first page pretends to have met ten.
  await page.route("**/api/search/*", async (route) => {
    const { size, search_after } = route.request().postDataJSON();
    if (size !== 50 || search_after) return route.continue();
    const response = await route.fetch();
    const json = await response.json();
    Object.assign(json._chronik, { removed: 10, search_after: json.hits.hits.splice(40).at(-1).sort });
    await route.fulfill({ response, json });
  });
  await page.goto("search?topic=sparse");
  assert.deepEqual([await countOf(page), (await listed(page)).length], [110, 110]);
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

browserTest("the rows, the export and a link say when records have been deleted since", "root", async (page) => {
  await load(
    "trimmed",
    lines(200, (n) => ({ n })),
  );
  await page.goto("search?topic=trimmed");
  await counts(page, 200);
  const link = await copiedLink(page);
  cli("topic", "delete-records", "trimmed", "--before", "80");
  await indexed("trimmed", 120);
  const said = "Only 120 of the 200 records that were counted are left";
  await press(page, "Export");
  const download = page.waitForEvent("download");
  await submit(page);
  assert.equal((await download).suggestedFilename(), "records-120-of-200.jsonl");
  await page.getByRole("dialog").getByText(said).waitFor();
  await press(page, "Cancel");
  assert.equal((await listed(page)).length, 120);
  await see(page, said);
  await page.goto(link);
  await see(page, said);
  await page.getByRole("combobox", { name: "Search" }).fill("n:199 ");
  await counts(page, 1);
  assert.doesNotMatch(await page.innerText(".hits"), /incomplete/);
});

browserTest("old rows and dialogs do not act on a topic that was created again", "root", async (page) => {
  const again = async () => {
    cli("topic", "delete", "twice");
    await load(
      "twice",
      lines(3, () => ({ life: "next" })),
    );
  };
  await load(
    "twice",
    lines(3, () => ({ life: "first" })),
  );
  for (const path of ["search?topic=twice", "topics/twice"]) {
    await page.goto(path);
    await rows(page, 3);
    await again();
    await page.locator("tr.record").first().click();
    await see(page, "twice has been deleted and created again");
  }
  await page.reload();
  await press(page, "Delete");
  await again();
  await fill(page, "Type twice to confirm", "twice");
  await submit(page);
  await page.getByRole("dialog").getByText("has been deleted and created again").first().waitFor();
  await indexed("twice", 3);
});

browserTest("saving an alert's search again keeps the alert, or says that it stops", "root", async (page) => {
  cli("saved-search", "save", "alert", "saved", "timeout", "--window", "5m");
  await page.goto("search?topic=saved&q=payment+");
  await press(page, "Saved");
  await press(page, "Save this search");
  await fill(page, "Name", "alert");
  await see(page, "This replaces the search saved: timeout");
  const window = page.getByLabel("Window", { exact: true });
  assert.equal(await window.inputValue(), "5m");
  await submit(page);
  await see(page, "Replaced the search alert");
  assert.match(cli("saved-search", "describe", "alert", "--json"), /"window": "5m"/);
  await press(page, "Saved");
  await press(page, "Save this search");
  await fill(page, "Name", "alert");
  await window.fill("");
  await see(page, "Without a window, its alert stops");
});

browserTest("outside UTC, the screen says how it reads a time in the query", "root", async () => {
  const { page } = await open("root", { timezoneId: "America/New_York" });
  try {
    for (const [q, says] of [
      ['@timestamp:["2020-01-05 10:00:00" TO *] ', true],
      ["@timestamp:>=2020-01-05 ", true],
      ['@timestamp:["2020-01-05T10:00:00-05:00" TO *] ', false],
    ]) {
      await page.goto(`search?${new URLSearchParams({ topic: "saved", q })}`);
      await counts(page, 40);
      assert.equal(await page.getByText("a time without a zone is UTC").isVisible(), says, q);
    }
  } finally {
    await page.context().close();
  }
});

browserTest("History shows the versions that are replaced", "root", async (page) => {
  create("orders", 1, "-c", "search.latest=true");
  await produce(
    "orders",
    0,
    ["open", "paid"].map((state) => ({ key: "1001", value: JSON.stringify({ state }) })),
  );
  await indexed("orders", 1);
  await page.goto("search?topic=orders");
  await counts(page, 1);
  await press(page, "History");
  await counts(page, 2);
  await see(page, "open");
});
