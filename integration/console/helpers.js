// What the browser tests share. console_test.go starts the nodes, and names them in the environment.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { after, test } = require("node:test");
const { chromium } = require("playwright-core");

const nodes = JSON.parse(process.env.CHRONIK_NODES);
const origin = `http://${nodes[0].http}`;
const password = "correct horse";
const patience = Number(process.env.CHRONIK_PATIENCE_MS ?? 60_000);

let started;
after(async () => (await started)?.close());

function browser() {
  started ??= chromium.launch({
    executablePath: process.env.CHRONIK_CHROMIUM,
    args: [
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--disable-quic",
      "--disable-gpu",
    ],
  });
  return started;
}

/** Calls the console's API as root. */
async function api(path, body, user = "root") {
  const response = await fetch(`${origin}/console/api/${path}`, {
    method: body ? "POST" : "GET",
    body: body && JSON.stringify(body),
    headers: { "Content-Type": "application/json", Authorization: `Basic ${btoa(`${user}:${password}`)}` },
  });
  const text = await response.text();
  assert.ok(response.ok, `${path}: ${response.status} ${text}`);
  return JSON.parse(text);
}

async function eventually(check, within = patience) {
  for (const end = Date.now() + within; ; await new Promise((wake) => setTimeout(wake, 100))) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

const cli = (...args) =>
  execFileSync(process.env.CHRONIK_BIN, [...args, "-b", nodes[0].socket], { timeout: patience }).toString();
const base64 = (data) => (data == null ? null : Buffer.from(data).toString("base64"));

const produce = (topic, partition, records) =>
  api(`topics/${topic}/records`, {
    partition,
    records: records.map((r) => ({ ...r, key: base64(r.key), value: base64(r.value) })),
  });

const indexed = (topic, count, within) =>
  eventually(async () => {
    const { hits, _shards } = await api(`search/${topic}`, { size: 0, track_total_hits: true, wait: "hw" });
    assert.deepEqual([hits.total.value, _shards.failed], [count, 0]);
  }, within);

/** Opens a page as a user. It collects what no test may cause: script errors, CSP violations, requests elsewhere. */
async function open(user, options = {}) {
  const context = await (await browser()).newContext({
    baseURL: `${origin}/console/`,
    viewport: { width: 1280, height: 800 },
    ...options,
  });
  context.setDefaultTimeout(patience);
  await context.grantPermissions(["clipboard-read", "clipboard-write"]);
  if (user) assert.ok((await context.request.post("api/session", { data: { user, password } })).ok());
  const page = await context.newPage();
  const offenses = [];
  page.on("pageerror", (error) => offenses.push(error.stack));
  page.on("dialog", (dialog) => offenses.push(`a record ran as script: ${dialog.message()}`) && dialog.dismiss());
  page.on(
    "console",
    (message) => /Content Security Policy|Trusted/.test(message.text()) && offenses.push(message.text()),
  );
  page.on("request", (request) => new URL(request.url()).origin !== origin && offenses.push(request.url()));
  return { page, offenses };
}

function browserTest(name, user, run) {
  test(name, async () => {
    const { page, offenses } = await open(user);
    try {
      await run(page);
    } catch (error) {
      console.log(`${name}: ${page.url()}\n${offenses}\n${(await page.innerText("body")).slice(0, 1500)}`);
      throw error;
    } finally {
      await page.context().close();
    }
    assert.deepEqual(offenses, []);
  });
}

const see = (page, text) => page.getByText(text).first().waitFor();
const press = (scope, name) => scope.getByRole("button", { name, exact: true }).first().click();
const submit = (page) => page.locator("form [type=submit]").click();
const fill = (page, label, text) => page.locator("form").getByLabel(label, { exact: true }).fill(text);
const rows = (page, count) => eventually(async () => assert.equal(await page.locator("tr.record").count(), count));

/** Every screen, with a text or element that shows that it has loaded. */
const screens = {
  search: ["search?topic=sample-logs", ".histogram svg", ".facet .share"],
  record: ["search?topic=sample-logs&r=sample-logs/0/2998", ".fields", ".histogram svg"],
  topics: ["topics", "td a"],
  topic: ["topics/orders", "tr.record"],
  partitions: ["topics/orders?tab=partitions", ".meter"],
  configs: ["topics/orders?tab=configs", "td b"],
  groups: ["groups", "td a"],
  group: ["groups/detail?name=billing", "td a"],
  schemas: ["schemas", ".card :is(td, .empty)"],
  cluster: ["cluster", ".meter"],
  users: ["access", "td a"],
  acls: ["access?tab=acls", "td b"],
  quotas: ["access?tab=quotas", ".card :is(td, .nothing)"],
  tenants: ["access?tab=tenants", "td b"],
  keys: ["access?tab=keys", "td"],
};

async function show(page, [path, ...selectors]) {
  await page.goto(path);
  for (const selector of selectors) await page.locator(selector).first().waitFor();
}

module.exports = {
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
};
