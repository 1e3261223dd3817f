// The tests run in order, on one cluster that enforces ACLs. The first needs it empty, and the last stops a node.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { readFileSync } = require("node:fs");
const { createServer } = require("node:http");
const { test } = require("node:test");
const axe = require("axe-core");
const {
  api,
  base64,
  browserTest,
  cli,
  eventually,
  fill,
  indexed,
  nodes,
  open,
  origin,
  password,
  press,
  produce,
  rows,
  screens,
  see,
  show,
  submit,
} = require("./helpers");

const markup = '<img src=x onerror="alert(1)"><script>alert(2)</script>';
const binary = Buffer.from([0, 255, 13, 10, 128]);

browserTest("a new user signs in, loads the sample and finds a record", "", async (page) => {
  await page.goto(origin);
  await fill(page, "User", "root");
  await fill(page, "Password", password);
  await submit(page);
  await press(page, "Load sample data");
  await page.waitForURL(/topic=sample-logs/);
  await indexed("sample-logs", 3000);
  // The topic has no mapping, so its strings are text fields with a .keyword sub-field.
  assert.ok((await api("fields/sample-logs?fields=level")).fields.level.text);
  const split = '"by":{"terms":{"field":"level.keyword"';
  const answer = page.waitForRequest((request) => request.postData()?.includes(split));
  await page.reload();
  await answer;
  await page.locator(".facet", { hasText: "level" }).getByTitle("error", { exact: true }).waitFor();
  await page.locator(".legend").getByText("warn").waitFor();
  assert.doesNotMatch(await page.innerText(".sidebar"), /\.keyword/);
  assert.ok(await page.getByTitle("Show the top values of _key").isEnabled());
  await page.getByRole("combobox", { name: "Search" }).pressSequentially("timeo");
  await page.locator("tr.record mark").getByText("timeo", { exact: true }).first().waitFor();
  await rows(page, 50); // those below the window come when the typing has stopped
  const plot = await page.locator(".brush").boundingBox();
  await page.mouse.move(plot.x + plot.width / 4, plot.y + 20);
  await page.mouse.down();
  await page.mouse.move(plot.x + plot.width / 2, plot.y + 20);
  await page.mouse.up();
  await page.waitForURL(/from=\d+&to=\d+/);
});

browserTest("topics are created, changed and deleted", "root", async (page) => {
  for (const name of ["orders", "odd", "doomed"]) {
    await page.goto("topics");
    await press(page, "Create topic");
    await fill(page, "Name", name);
    await fill(page, "Partitions", "3");
    if (name === "doomed") await page.getByLabel("Make it searchable").uncheck();
    await submit(page);
    await page.waitForURL(`**/topics/${name}`);
  }
  await produce("doomed", 1, [{ value: "hay" }, { value: "a NEEDLE" }]);
  await page.goto("search?topic=doomed&q=needle");
  await see(page, "Found 1 record in 2 of 2 scanned");
  await press(page, "Enable search");
  await submit(page);
  await page.locator(".total").waitFor();
  await page.goto("topics/doomed?tab=configs");
  await press(page, "Edit retention.ms");
  await fill(page, "Value", "3d");
  await see(page, "Records older than 3 days will be deleted");
  assert.ok(await page.locator("form [type=submit]").isDisabled());
  await page.getByLabel("I understand").check();
  await submit(page);
  await page.getByRole("button", { name: "Reset retention.ms" }).waitFor();
  await press(page, "Delete");
  await fill(page, "Type doomed to confirm", "doomed");
  await submit(page);
  await see(page, "Deleted topic doomed");
  assert.doesNotMatch(cli("topic", "list"), /doomed/);
});

browserTest(
  "a search works by keyboard, a link shows the same records, and the tail new ones",
  "root",
  async (page) => {
    const order = (n) => ({
      key: `order-${n}`,
      value: JSON.stringify({ status: n % 10 ? "paid" : "failed", cents: n }),
    });
    for (const p of [0, 1, 2])
      await produce(
        "orders",
        p,
        Array.from({ length: 40 }, (_, n) => order(p * 40 + n)),
      );
    await indexed("orders", 120);
    await show(page, ["search?topic=orders", ".facet .share"]);
    for (const [typed, suggested] of [
      ["sta", "status:"],
      ["f", "failed"],
    ]) {
      await page.keyboard.type(typed);
      await page.getByRole("option", { name: suggested }).waitFor();
      await page.keyboard.press("ArrowDown");
      await page.keyboard.press("Enter");
    }
    await rows(page, 12);
    for (const key of ["Escape", "j", "Enter"]) await page.keyboard.press(key);
    await page.locator(".fields").waitFor();
    await page.keyboard.press("y");
    await see(page, "Copied a link to these records");
    const link = await page.evaluate(() => navigator.clipboard.readText());
    await page.keyboard.press("t");
    await produce("orders", 2, [{ ...order(130), timestamp: 1000 }, order(131)]);
    await rows(page, 13);
    await page.keyboard.press("t");
    await rows(page, 13);
    await page.goto(link);
    await see(page, "12 records");
    await rows(page, 12);
    await page.getByRole("link", { name: "Surrounding" }).click();
    await page.getByRole("link", { name: "Show by offset" }).click();
    await page.locator(".tabs").waitFor();
    await page.locator("tr.current").click();
    await page.getByRole("link", { name: "Follow key" }).click();
    await page.locator(".facet", { hasText: "Topic" }).getByText("orders").waitFor();
    await rows(page, 1);
    await page.locator(".brush").hover(); // the only bar is also the last one
    assert.equal(await page.innerText(".tooltip b"), "1");
  },
);

browserTest("text that is not valid syntax finds the records that contain it", "root", async (page) => {
  await show(page, ["search?topic=orders&q=failed+", ".facet .share"]);
  const total = page.locator(".total b");
  await total.getByText(/\d+ records/).waitFor();
  const expected = await total.innerText();
  const input = page.getByRole("combobox", { name: "Search" });
  for (const text of ["failed:", "[failed]"]) {
    await input.fill(text);
    await input.press("Enter");
    await see(page, `not valid query syntax: ${text}`);
    await eventually(async () => assert.equal(await total.innerText(), expected));
  }
});

browserTest("a key finds its record, and a search without results says why", "root", async (page) => {
  await show(page, ["search?topic=orders", ".facet .share"]);
  const type = (text) => page.getByRole("combobox", { name: "Search" }).fill(text);
  await type("order-7");
  await rows(page, 1);
  assert.equal(await page.innerText("td.key"), "order-7");
  for (const [typed, hint] of [
    ["nothing", "All words must occur. Other forms: this OR that, status:VALUE, cents:>500, _key:KEY"],
    ["paid or failed", "Search for paid OR failed"],
    ["status = nothing", "Search for status:nothing"],
    ["cents > 500", "Search for cents:>500"],
    ["cents:many", "cents holds numbers"],
    ["[nothing] here", "Searched as text, because it is not valid query syntax: [nothing]"],
    ["key:order-7", "Search for _key:order-7"],
  ]) {
    await type(typed);
    await see(page, hint);
  }
  await page.locator(".total").getByText("0 records").waitFor();

  let release;
  const held = new Promise((resolve) => (release = resolve));
  await page.route("**/api/search/*", async (route) => {
    if (route.request().postData().includes('"aggs"')) await held;
    await route.continue();
  });
  await press(page, "Search for _key:order-7");
  await rows(page, 1);
  assert.equal(await page.innerText(".total b"), "Records");
  release();
  await page.locator(".total").getByText("1 record").waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });

  await type("nothing");
  await see(page, "No records match");
  await type("cents:[1 TO");
  await see(page, "Searched as text, because it is not valid query syntax");
  await type("paid~3");
  await page.getByRole("alert").waitFor();
  assert.doesNotMatch(await page.innerText(".hits"), /Retry|No records match/);
  await press(page, "Time range: All time");
  await press(page, "Cancel");
  await page.locator("dialog").waitFor({ state: "detached" });
});

browserTest("a large topic opens on its newest records, and says so", "root", async (page) => {
  cli("topic", "create", "large", "-c", "search.enable=true");
  await produce("large", 0, [{ value: '{"age":"new"}' }, { value: '{"@timestamp":"2020-01-01T00:00:00Z"}' }]);
  await indexed("large", 2);
  // The counts pretend that all time and the last week have too many records.
  await page.route("**/api/search/*", async (route) => {
    const body = route.request().postDataJSON();
    const from = body.query?.bool?.filter[0]?.range?.["@timestamp"].gte ?? 0;
    if (!(body.track_total_hits > 1) || from > Date.now() - 2 * 86_400_000) return route.continue();
    const response = await route.fetch();
    await route.fulfill({ response, json: { ...(await response.json()), hits: { total: { value: 5_000_001 } } } });
  });
  await page.goto("search?topic=large");
  await page.waitForURL(/from=-1d/);
  await see(page, "so the console chose a time range");
  await rows(page, 1);
  await press(page, "Search all time");
  await rows(page, 2);
  await page.getByRole("button", { name: "Time range: All time" }).waitFor();
  await page.goto("search?topic=large&q=2020"); // a link without a range means all time
  await rows(page, 1);
  await page.unrouteAll({ behavior: "ignoreErrors" });
  cli("topic", "delete", "large", "--yes");
});

browserTest("records stay text, keep their bytes, and export safely", "root", async (page) => {
  const headers = [{ name: base64(markup), value: base64(binary) }];
  const tricky = 'a" OR b\\';
  await produce("odd", 0, [
    {
      key: markup,
      value: `{"html":${JSON.stringify(markup)},"id":9007199254740993,"q":${JSON.stringify(tricky)}}`,
      headers,
    },
    { key: "=1+1", value: '{"id":9007199254740992}' },
    { key: binary, value: binary, headers },
    { value: "line\r\n".repeat(170_000) },
  ]);
  await indexed("odd", 4);
  await page.goto("search?topic=odd&r=odd/0/0");
  await page.locator(".fields").getByText(markup).waitFor();
  await page.locator(".fields").getByText("9007199254740993").waitFor();
  for (const field of ["id", "q"]) {
    await page.goto("search?topic=odd&r=odd/0/0");
    await rows(page, 4);
    await press(page, `Filter for this ${field}`);
    await rows(page, 1);
    assert.match(await page.innerText("tr.record"), /9007199254740993/);
  }
  await page.goto("search?topic=odd&r=odd/0/3");
  await see(page, "Show all 1,020,000 characters");
  await press(page, "Export");
  await page.getByLabel("Format").selectOption("csv");
  const [download] = await Promise.all([page.waitForEvent("download"), submit(page)]);
  assert.ok(readFileSync(await download.path(), "utf8").includes(`,"'=1+1",`));

  for (const offset of [2, 3]) {
    await page.goto(`search?topic=odd&r=odd/0/${offset}`);
    await see(page, offset === 2 ? "00 ff 0d 0a 80  " : "Show all");
    await press(page, "Replay");
    await fill(page, "Partition", "1");
    await submit(page);
    await see(page, `partition 1, offset ${offset - 2}`);
    const [original, copy] = [
      await api(`topics/odd/records/0-${offset}`),
      await api(`topics/odd/records/1-${offset - 2}`),
    ];
    const from = { name: base64("chronik-replayed-from"), value: base64(`odd/0/${offset}`) };
    assert.ok(copy.key === original.key && copy.value === original.value);
    assert.deepEqual(copy.headers, [...original.headers, from]);
  }

  await produce("odd", 0, [{ value: "a\r\nb\r\n" }]);
  await page.goto("topics/odd?r=odd/0/4");
  await press(page, "Replay");
  await fill(page, "Partition", "1");
  await fill(page, "Value", "a\nb\nc");
  await submit(page);
  await see(page, "partition 1, offset 2");
  assert.equal((await api("topics/odd/records/1-2")).value, base64("a\r\nb\r\nc"));

  for (const partition of [0, 1]) {
    const { offset } = await produce("odd", partition, [{ key: "same", value: "v" }]);
    await page.goto(`topics/odd?r=odd/${partition}/${offset}`);
    await press(page, "Replay");
    await submit(page);
    await see(page, `partition ${partition}, offset ${Number(offset) + 1}`);
  }
});

browserTest("Back returns to a submitted search, and Apply keeps an unchanged time range", "root", async (page) => {
  await page.goto("search?topic=sample-logs&from=1793513700123&to=1793515500123");
  const input = page.locator("[data-search]");
  for (const word of ["timeout", "payment"]) {
    await input.fill(word);
    await input.press("Enter");
  }
  await page.goBack();
  await eventually(async () => assert.equal(await input.inputValue(), "timeout "));
  await page.getByRole("button", { name: /Time range/ }).click();
  await submit(page);
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.match(page.url(), /from=1793513700123&to=1793515500123/);
});

browserTest("a reset does what its preview says, unless an offset has moved", "root", async (page) => {
  cli("consume", "orders", "--group", "billing", "-n", "122");
  const committed = async () => (await api("group?name=billing")).offsets.map((o) => o.committed);
  await eventually(async () => assert.deepEqual(await committed(), ["40", "40", "42"]));
  await page.goto("groups/detail?name=billing");
  await press(page, "Reset offsets");
  assert.equal(await page.getByLabel("Topic", { exact: true }).inputValue(), "orders");
  await page.getByLabel("Reset to").selectOption("shift");
  await fill(page, "Records; negative goes back", "-10");
  await see(page, "reads 30 again");
  await api("group/reset", { group: "billing", topic: "orders", moves: [{ partition: 0, from: "40", to: 4 }] });
  await submit(page);
  await see(page, "has moved from 40 to 4");
  await see(page, "reads 24 again");
  await submit(page);
  await see(page, "Reset the offsets of billing");
  await eventually(async () => assert.deepEqual(await committed(), ["0", "30", "32"]));
});

browserTest("access is granted and explained", "root", async (page) => {
  const create = async (tab, button, fields, check) => {
    await page.goto(`access?tab=${tab}`);
    await press(page, button);
    for (const [label, text] of Object.entries(fields)) await fill(page, label, text);
    if (check) await page.getByRole("checkbox", { name: check, exact: true }).check();
    await submit(page);
    await page
      .locator("td", { hasText: Object.values(fields)[0] })
      .first()
      .waitFor();
  };
  await create("users", "Create user", { Name: "reader", Password: password });
  const userAction = (user, name) => page.locator("tr", { hasText: user }).getByRole("button", { name }).click();
  await userAction("root", "Delete");
  await see(page, "This is your own account");
  await page.keyboard.press("Escape");
  await userAction("reader", "Change password");
  await fill(page, "Password", password);
  await page.getByRole("checkbox", { name: "delete the API keys" }).check();
  await submit(page);
  await see(page, "Changed the password of reader");
  await create("quotas", "Set quota", { User: "reader", Value: "1048576" });
  await create("tenants", "Create tenant", { Name: "acme", Partitions: "10" });
  await create("keys", "Create API key", { Name: "grafana", "Your password": password });
  await create("acls", "Create ACLs", { User: "reader", "Resource name": "orders" }, "Read");
  await press(page, "Check access");
  await fill(page, "User", "reader");
  for (const [topic, decision] of [
    ["orders", "These ACLs decide"],
    ["odd", "No ACL allows it"],
  ]) {
    await fill(page, "Resource name", topic);
    await submit(page);
    await see(page, decision);
  }
});

browserTest("actions are in view on a phone, and dialogs start where the user types", "root", async (page) => {
  await page.setViewportSize({ width: 390, height: 800 });
  for (const screen of [screens.configs, [screens.partitions[0], "td b"], screens.acls]) {
    await show(page, screen);
    const action = await page.locator("td.actions button").last().boundingBox();
    const table = await page.locator(".scroll").boundingBox();
    assert.ok(action.x + action.width <= table.x + table.width, screen[0]);
  }
  await show(page, ["cluster", ".port"]);
  await see(page, "Not tracked for followers");
  await page
    .getByText(/^\d+% used/)
    .first()
    .waitFor({ state: "attached" });
  await show(page, screens.topic);
  await page.getByRole("button", { name: /^Produce/ }).click();
  await page.locator("textarea[aria-label=Value]:focus").waitFor();
  await show(page, screens.keys);
  await press(page, "Create API key");
  await press(page, "Cancel");
  await page.locator("dialog").waitFor({ state: "detached" });
});

browserTest("a broker is not safe to stop if that causes an outage", "root", async (page) => {
  await page.route("**/api/cluster", async (route) => {
    const response = await route.fetch();
    const json = await response.json();
    Object.assign(json.brokers[0], { needed: "", outage: "solo:0 has no other replica" });
    await route.fulfill({ response, json });
  });
  await page.goto("cluster");
  await see(page, "solo:0 has no other replica");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

browserTest("an operator changes partitions, elects leaders and sees the members of a group", "root", async (page) => {
  const act = async (button, done, fields = {}) => {
    await press(page, button);
    for (const [label, text] of Object.entries(fields)) await fill(page, label, text);
    await submit(page);
    await see(page, done);
  };
  await page.goto("cluster");
  await act("Elect preferred leaders", "Elected the preferred leaders");
  await page.goto("topics/odd?tab=partitions");
  await act("Add partitions", "odd has 4 partitions", { "New total": "4" });
  await act("Reassign", "Started the reassignment", { Replicas: "1, 2" });
  const consumer = spawn(process.env.CHRONIK_BIN, [
    "consume",
    "orders",
    "--follow",
    "--group",
    "a/../b",
    "-b",
    nodes[0].socket,
  ]);
  try {
    consumer.stdout.resume();
    await page.goto("groups");
    await page.getByRole("link", { name: "a/../b" }).click();
    await see(page, "orders: 0, 1, 2");
  } finally {
    consumer.kill("SIGINT");
  }
  await see(page, "No consumer is connected");
  await page.goto("groups/detail?name=a/../b");
  await act("Delete", "Deleted group a/../b");
});

browserTest(
  "a reader sees no action that they cannot take, and is told when the session ends",
  "reader",
  async (page) => {
    await show(page, screens.topics);
    assert.deepEqual(await page.locator("td a").allInnerTexts(), ["orders"]);
    for (const screen of [screens.topics, ["topics/orders?r=orders/0/0", ".fields"], screens.partitions]) {
      await show(page, screen);
      assert.doesNotMatch(
        await page.innerText("body"),
        /Create|Delete|Produce|Replay|Reassign|Add partitions|Cluster|Configs/,
      );
    }
    await api("kafka/AlterUserSCRAMCredentials", {
      Deletions: [1, 2].map((Mechanism) => ({ Name: "reader", Mechanism })),
    });
    await see(page, "Your session has expired or was revoked");
  },
);

test("a page of another origin can neither read nor change anything", async () => {
  const other = createServer((_, response) => response.end("<!doctype html>"));
  await new Promise((listening) => other.listen(0, nodes[0].http.split(":")[0], listening)); // the same site, so the cookie is sent
  const { page } = await open("root");
  try {
    await page.goto(`http://${other.address().address}:${other.address().port}/`);
    const outcomes = await page.evaluate(async (api) => {
      const post = { method: "POST", credentials: "include", body: '{"TopicNames":["orders"]}' };
      const attempts = [
        fetch(`${api}topics`, { credentials: "include" }),
        fetch(`${api}kafka/DeleteTopics`, { ...post, headers: { "Content-Type": "application/json" } }),
        fetch(`${api}kafka/DeleteTopics`, { ...post, mode: "no-cors" }),
      ];
      return (await Promise.allSettled(attempts)).map((one) => one.status);
    }, `${origin}/console/api/`);
    assert.deepEqual(outcomes, ["rejected", "rejected", "rejected"]);
    await api("topics/orders");
  } finally {
    await page.context().close();
    other.close();
  }
});

browserTest("schemas show their changes, and records are decoded", "root", async (page) => {
  const fields = [{ name: "item", type: "string", doc: markup }];
  for (const more of [[], [{ name: "gift", type: "boolean", default: false }]]) {
    const response = await fetch(`${origin}/registry/subjects/shop%2Fsales/versions`, {
      method: "POST",
      headers: { Authorization: `Basic ${btoa(`root:${password}`)}` },
      body: JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Sale", fields: [...fields, ...more] }) }),
    });
    assert.ok(response.ok, await response.text());
  }
  await page.goto("schemas");
  await page.getByRole("link", { name: "shop/sales" }).click();
  await page.locator(".diff .added", { hasText: '"gift"' }).waitFor();
  await see(page, "5 lines added, 0 removed");

  cli("topic", "create", "sales", "--config", "search.enable=true");
  await produce("sales", 0, [{ value: "\0\0\0\0\x01\x0ckettle" }, { value: "\0\0\0\0\x09" }]);
  await indexed("sales", 2);
  for (const path of ["search?topic=sales&q=item:kettle", "topics/sales"]) {
    await page.goto(path);
    await page.locator("tr.record", { hasText: "item=kettle" }).waitFor();
  }
  for (const path of ["search?topic=sales", "topics/sales"]) {
    await page.goto(path);
    await page
      .locator('tr.record [title*="schema 9 is not in the registry"]', { hasText: "decoding problem" })
      .waitFor();
  }
  await page.getByRole("button", { name: "Export" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Export" }).click();
  await see(page, "Exported 2 records, 1 with a decoding problem");
  await page.goto("search?topic=sales&r=sales/0/1");
  await see(page, "schema 9 is not in the registry");
});

/** With CHRONIK_PICTURES, keeps what the page looks like. */
const picture = (page, name) =>
  process.env.CHRONIK_PICTURES && page.screenshot({ path: `${process.env.CHRONIK_PICTURES}/${name}.png` });

browserTest("an on-call engineer narrows logs down by event time, and saves an alert", "root", async (page) => {
  await page.goto("topics");
  await press(page, "Create topic");
  await fill(page, "Name", "oncall");
  await fill(page, "Partitions", "2");
  await fill(page, "Retention", "3d");
  await picture(page, "create");
  await submit(page);
  await see(page, "Created topic oncall");
  assert.match(cli("topic", "describe", "oncall"), /259200000|3d/);
  const now = Date.now();
  const trace = `java.lang.IllegalStateException: boom\n${"\tat com.example.shop.checkout.PaymentService.charge(PaymentService.java:42)\n".repeat(9)}`;
  const line = (n) => ({
    key: `k${n % 7}`,
    value: JSON.stringify({
      "@timestamp": new Date(now - (n < 60 ? 86_400_000 : 0) - 1000 * (200 - n)).toISOString(),
      level: ["info", "warn", "error"][n % 3],
      host: `web-${n % 4}`,
      message: n === 119 ? "\x1b[31mfailed\x1b[0m for \u202egpj.exe" : `line ${n}`,
      ...(n === 119 && { trace }),
    }),
  });
  const lines = Array.from({ length: 120 }, (_, n) => line(n));
  for (const partition of [0, 1])
    await produce(
      "oncall",
      partition,
      lines.filter((_, n) => n % 2 === partition),
    );
  await indexed("oncall", 120);

  await page.goto("search?topic=oncall&from=-1h");
  await see(page, "60 records"); // yesterday's lines have only just arrived
  await page.getByRole("button", { name: "Time range" }).click();
  await page.getByLabel("Time field").selectOption("_timestamp");
  await picture(page, "time");
  await see(page, "120 records");
  await page.goto("search?topic=oncall&from=-1h");
  for (const level of ["warn", "error"]) await page.locator(`.facet-value[title=${level}]`).click();
  await see(page, "40 records");
  assert.equal(await page.locator(".ansi-1").first().textContent(), "failed");
  await see(page, "⟨U+202E⟩gpj.exe");
  await page.locator("tr.record").first().click();
  const [detail, stack] = await Promise.all([".detail", ".multiline dd"].map((one) => page.locator(one).boundingBox()));
  assert.ok(stack.width > 0.9 * detail.width);
  await picture(page, "facets");

  await press(page, "Saved");
  await press(page, "Save this search");
  await fill(page, "Name", "trouble");
  await fill(page, "Window", "1h");
  await submit(page);
  await see(page, "Saved the search trouble");
  await press(page, "Saved");
  await see(page, "40 in 1h");
  await picture(page, "saved");
  await press(page, "Alert rule for trouble");
  await see(page, 'chronik_saved_search_matches{tenant="",search="trouble"}');
  await picture(page, "rule");
  await press(page, "Close");

  await page.goto("search?topic=oncall&q=level:err");
  await press(page, "Saved");
  await press(page, "Save this search");
  assert.equal(await page.locator("input[name=query]").inputValue(), "level:err*");

  await page.goto("search?topic=oncall&q=%22line+100%22");
  await rows(page, 1);
  await page.locator("tr.record").click();
  await page.getByRole("link", { name: "Surrounding" }).click();
  await rows(page, 45);
  assert.match((await page.locator("tr.record").allTextContents()).slice(24, 27).join(), /line 99.*line 100.*line 101/);
  await press(page, "Same host: web-0");
  await rows(page, 30);
  await picture(page, "surrounding");

  await page.goto("search?topic=oncall");
  await press(page, "Load more");
  await rows(page, 100);
  await page.evaluate(() => scrollTo(0, 2500));
  await page.getByRole("link", { name: "Topics", exact: true }).dispatchEvent("click");
  await see(page, "Create topic");
  await page.goBack();
  await rows(page, 100);
  await eventually(async () => assert.equal(await page.evaluate(() => scrollY), 2500));

  await page.goto("search?topic=oncall&q=level:error+AND+host:web-1+OR+host:web-2+");
  await see(page, "must match level:error, and need not match host:web-1 OR host:web-2");
  await picture(page, "reading");
  await page.goto("search?topic=oncall&q=_header.trace:7+");
  await press(page, "Index headers");
  await submit(page);
  await see(page, "Headers are being indexed");
});

browserTest("the screen, its saved search and the CLI count the same records", "root", async (page) => {
  let state = Number(process.env.CHRONIK_SEED ?? 1) % 2 ** 31 || 1;
  const pick = (...choices) => {
    state = (state * 48271) % (2 ** 31 - 1);
    return choices[state % choices.length];
  };
  const terms = ["level:error", "level:wa", "host:web-1", "web-2", "lin", "k3", '"line 7"', "message:1*", "fail"];
  const filters = ['["level","warn"]', '["level","error"]', '-["host","web-0"]', '["host","web-3"]'];
  const clause = (depth) =>
    depth > 0 && pick(true, false)
      ? `(${clause(depth - 1)} ${pick("AND", "OR", "AND NOT")} ${clause(depth - 1)})`
      : pick(...terms);
  await indexed("oncall", 120); // the last test has changed its config
  const counts = new Set();
  for (let round = 0; round < 20; round++) {
    const [first, second] = [clause(2), pick("", clause(1))];
    const params = new URLSearchParams({ topic: "oncall", from: "-1h", q: second ? `${first} AND ${second}` : first });
    for (const filter of new Set([pick("", ...filters), pick("", "", ...filters)]))
      if (filter) params.append("f", filter);
    await page.goto(`search?${params}`);
    const total = page.locator(".total[aria-busy=false] b", { hasText: /^\d+ record/ });
    const shown = Number.parseInt(await total.innerText(), 10);
    await press(page, "Saved");
    await press(page, "Save this search");
    const query = await page.locator("input[name=query]").inputValue();
    await fill(page, "Name", `agree-${round}`);
    await fill(page, "Window", "1h");
    await submit(page);
    await see(page, `Saved the search agree-${round}`);
    const saved = await eventually(async () => {
      const { searches } = await api("searches");
      const { count, error } = searches.find(({ name }) => name === `agree-${round}`).last_evaluation;
      return count ?? assert.fail(error);
    });
    const counted = cli("search", "oncall", query, "--count", "--from=-1h", "--time-field=@timestamp");
    assert.deepEqual([saved, Number(counted)], [shown, shown], `${params} was saved as ${query}`);
    counts.add(shown);
  }
  assert.ok(counts.size > 3, `the only counts were ${[...counts]}`);
});

browserTest("a saved filter keeps line breaks, and an export has no column name twice", "root", async (page) => {
  cli("topic", "create", "containers", "-c", "search.enable=true");
  await produce("containers", 0, [{ value: JSON.stringify({ log: "refused\r\n", value: 21.5 }) }]);
  await indexed("containers", 1);
  await page.goto("search?topic=containers&column=value&r=containers/0/0");
  await press(page, "Filter for this log");
  await rows(page, 1);
  await press(page, "Export");
  await page.getByLabel("Format").selectOption("csv");
  const [download] = await Promise.all([page.waitForEvent("download"), submit(page)]);
  assert.match(readFileSync(await download.path(), "utf8"), /"key","source\.value","value"\r\n/);
  await press(page, "Saved");
  await press(page, "Save this search");
  const query = await page.locator("input[name=query]").inputValue();
  assert.match(query, /refused/);
  assert.equal(Number(cli("search", "containers", query, "--count")), 1);
});

browserTest("the latest record of a key is marked, and values are shown as they were written", "root", async (page) => {
  cli("topic", "create", "switches", "-c", "search.enable=true");
  const values = ['{"value":"on"}', "on", '{"value":null}', null];
  await produce(
    "switches",
    0,
    values.map((value, n) => ({ key: "k", value, timestamp: Date.now() - 1000 * n })),
  );
  await indexed("switches", 4);
  await page.goto("search?topic=switches&q=_key:k+");
  await see(page, "latest");
  const shown = (await page.locator("td.value").allTextContents()).map((text) => text.trim());
  assert.deepEqual(shown, ["value=on", "on", "value=null", "latest tombstone"]);
  await picture(page, "latest");
});

browserTest("records are produced and replayed with their schema", "root", async (page) => {
  cli("topic", "create", "visits", "-c", "search.enable=true");
  const schema = JSON.stringify({ type: "record", name: "Visit", fields: [{ name: "page", type: "string" }] });
  const registered = await fetch(`${origin}/registry/subjects/visits-value/versions`, {
    method: "POST",
    body: JSON.stringify({ schema }),
    headers: { "Content-Type": "application/json", Authorization: `Basic ${btoa(`root:${password}`)}` },
  });
  const { id } = await registered.json();
  await page.goto("topics/visits");
  await page.getByRole("button", { name: "Produce" }).first().click();
  await page.locator("option[value=schema]:checked").waitFor({ state: "attached" });
  await fill(page, "Value", '{"page":7}');
  await submit(page);
  await see(page, "does not fit");
  await fill(page, "Value", '{"page":"home"}');
  await submit(page);
  await see(page, "offset 0");
  await page.goto("search?topic=visits&r=visits/0/0");
  await see(page, `Avro Visit, schema ${id}`);
  await press(page, "Replay");
  await fill(page, "Value", '{"page":"cart"}');
  await picture(page, "replay");
  await submit(page);
  await see(page, "offset 1");
  const { value, decoded } = await api("topics/visits/records/0-1");
  assert.deepEqual([atob(value)[0], atob(decoded.value)], ["\0", '{"page":"cart"}']);
});

browserTest("axe-core finds nothing on any screen, in either theme, and each fits a phone", "root", async (page) => {
  await page.addInitScript(axe.source);
  const found = [];
  for (const [name, screen] of Object.entries(screens)) {
    await show(page, screen);
    for (const [colorScheme, options] of [
      ["light", {}],
      ["dark", { runOnly: ["color-contrast"] }],
    ]) {
      await page.emulateMedia({ colorScheme });
      // Rows differ only in their text, and checking all of them takes seconds.
      const { violations } = await page.evaluate(
        (options) => axe.run({ exclude: ["tbody tr:nth-child(n+7)"] }, options),
        options,
      );
      found.push(
        ...violations.map(
          (v) => `${name}, ${colorScheme}: ${v.id}: ${v.nodes[0].html.slice(0, 200)} ${v.nodes[0].failureSummary}`,
        ),
      );
    }
    const desktop = page.viewportSize();
    await page.setViewportSize({ width: 390, height: 800 });
    const width = await page.evaluate(async () => {
      await new Promise((painted) => requestAnimationFrame(() => requestAnimationFrame(painted)));
      return document.documentElement.scrollWidth;
    });
    if (width > 390) found.push(`${name} is ${width} px wide on a phone`);
    await page.setViewportSize(desktop);
  }
  assert.deepEqual(found, []);
});

browserTest("a partition without a leader is reported wherever records are missing", "root", async (page) => {
  const Topics = [
    {
      Topic: "fragile",
      NumPartitions: -1,
      ReplicationFactor: -1,
      Configs: [{ Name: "search.enable", Value: "true" }],
      ReplicaAssignment: [
        { Partition: 0, Replicas: [1] },
        { Partition: 1, Replicas: [3] },
      ],
    },
  ];
  await api("kafka/CreateTopics", { Topics, TimeoutMillis: 15_000 });
  for (const partition of [0, 1]) await produce("fragile", partition, [{ value: "here" }]);
  await indexed("fragile", 2);
  process.kill(nodes[2].pid, "SIGKILL");
  await page.goto("cluster");
  await see(page, "partitions without a leader: 1");
  await press(page, "Runbook");
  await see(page, "Resolution");
  for (const path of ["search?topic=fragile", "topics/fragile"]) {
    await page.goto(path);
    await see(page, "These results are incomplete");
    await see(page, "partition 1:");
    await rows(page, 1);
  }
  // Without a quorum, the metadata cannot mark the second broker as fenced.
  await page.goto("cluster");
  await see(page, "2 of 3");
  process.kill(nodes[1].pid, "SIGKILL");
  await see(page, "1 of 3");
  await picture(page, "dead");
});
