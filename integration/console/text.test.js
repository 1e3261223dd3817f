// Fields from text, and patterns.
const assert = require("node:assert/strict");
const { countOf } = require("./agreement");
const { browserTest, cli, eventually, fill, indexed, press, produce, rows, see, submit } = require("./helpers");

async function load(topic, values) {
  cli("topic", "create", topic, "-p", "1", "-c", "search.enable=true");
  await produce(
    topic,
    0,
    values.map((value) => ({ value })),
  );
  await indexed(topic, values.length);
}

browserTest("a suggested rule gives old lines their fields", "root", async (page) => {
  const line = (n) =>
    `10.0.0.${n} - - [31/Jan/2026:12:00:${10 + n} +0000] "GET /${n % 3 ? "cart" : "pay"} HTTP/1.1" ${n % 2 ? 200 : 502} 7 "-" "<b>x</b>"`;
  await load("nginx", [...Array.from({ length: 24 }, (_, n) => line(n)), "reloaded"]);
  await page.goto("search?topic=nginx");
  await press(page, "Extract fields");
  await see(page, "Lines that do not fit: 1 of 25");
  await fill(page, "Rule", "_value:grok(%{NOPE:a})");
  await see(page, "At position 13: unknown pattern NOPE");
  await press(page, "Use it");
  await see(page, "Lines that do not fit: 1 of 25");
  await submit(page);
  await page.getByRole("progressbar").waitFor();
  await page.getByRole("progressbar").waitFor({ state: "detached" });
  await press(page, "Show path as a column");
  await page.locator("[data-search]").fill("status:>=500 ");
  await rows(page, 12);
  await eventually(async () =>
    assert.match(await page.locator(".facet", { hasText: "/cart" }).innerText(), /\/cart\s+8[\s\S]*\/pay\s+4/),
  );
  assert.match(await page.locator("tr.record").first().innerText(), /12:00:32\S*\s+0:22\s+\/cart/);
  await page.locator("tr.record").first().click();
  await press(page, "Filter for this client");
  await rows(page, 1);
  cli("topic", "alter", "nginx", "--delete", "search.time.field");
  await press(page, "Export");
  await submit(page);
  await page.getByRole("dialog").getByText("The parsing rules of nginx have changed").waitFor();
});

browserTest("patterns show what is new, and lead to their records", "root", async (page) => {
  const line = (minutes, message) => JSON.stringify({ "@timestamp": Date.now() - minutes * 60_000, message });
  const names = ["ann", "bob", "cy", "di", "eve"];
  await load("app", [
    ...names.map((name, n) => line(120 + n, `login failed for ${name} from 10.0.0.${n}`)),
    line(5, "login failed for zed from 10.0.0.9"),
    ...[1, 2, 3].map((n) => line(n, `payment ${n} timed out <img src=x>`)),
  ]);
  const patterns = async () =>
    (await page.getByLabel("Patterns", { exact: true }).locator("tbody tr").allInnerTexts()).map((text) =>
      text.replace(/\s+\d{4}-\S+ \S+\s+/, " ").trim(),
    );
  const shows = (...want) => eventually(async () => assert.deepEqual(await patterns(), want));
  await page.goto("search?topic=app");
  await page.getByRole("link", { name: "Patterns" }).click();
  await shows("6 login failed for ** from *", "3 payment * timed out <img src=x>");
  await page.getByRole("link", { name: /login failed/ }).click();
  await rows(page, 6);
  assert.equal(await countOf(page), 6);
  await page.goto("search?topic=app&tab=patterns&from=-1h");
  await shows("3 payment * timed out <img src=x>", "1 login failed for zed from *");
  await press(page, "New in this range");
  await shows("3 payment * timed out <img src=x>", "1 login failed for zed from * variant");
  await produce("app", 0, [{ value: line(4, "login failed for ann from 10.0.0.7") }, { value: "panic: nil map" }]);
  await indexed("app", 11);
  await page.reload();
  await see(page, "Not grouped: 1 record without the field message");
  await shows("3 payment * timed out <img src=x>", "1 login failed for zed from * variant");
});
