// The cluster has the targets oncall, whose messages a GET of CHRONIK_RECEIVER lists, and broken, which responds with status 500.
const assert = require("node:assert/strict");
const { browserTest, cli, eventually, fill, indexed, press, produce, rows, see, submit } = require("./helpers");

const received = (part) =>
  eventually(async () => {
    const messages = await (await fetch(process.env.CHRONIK_RECEIVER)).json();
    return messages?.find(({ Text }) => Text.includes(part)) ?? assert.fail(`no message has ${part}`);
  });

browserTest("a search becomes an alert, whose message links to its records", "root", async (page) => {
  cli("topic", "create", "shop", "--partitions", "1", "-c", "search.enable=true");
  const line = (service, level = "error") => ({ value: JSON.stringify({ level, service, message: "timeout" }) });
  const lines = ["api", "api", "api", "api-gateway", undefined, undefined].map((service) => line(service));
  await produce("shop", 0, [...lines, line("api", "errors"), line(undefined, "info")]);
  await indexed("shop", 8);
  await page.goto("search?topic=shop&q=level:error+");
  await press(page, "Create alert");
  await fill(page, "Name", "errors");
  await fill(page, "Threshold", "6");
  await see(page, "would have fired 0 times");
  await fill(page, "Threshold", "1");
  await fill(page, "For each value of", "service");
  await see(page, "would have fired 2 times");
  await page.getByLabel("Notify").selectOption("broken");
  await press(page, "Send a test message");
  await see(page, "it responds with status 500");
  await page.getByLabel("Notify").selectOption("oncall");
  await press(page, "Send a test message");
  await see(page, "Target oncall has accepted a test message");
  await received("a test message from User:root");
  await submit(page);

  for (const [part, records] of [
    ["3 records with service api", 3],
    ["2 records without service", 2],
  ]) {
    const { Alerts } = await received(part);
    await page.goto(Alerts[0].GeneratorURL.replace(/.*?\/console\//, ""));
    await rows(page, records);
  }

  await press(page, "Saved");
  await see(page, "Firing");
  await see(page, "api: 3");
  await press(page, "Silence errors");
  await submit(page);
  await press(page, "Saved");
  await see(page, "Silenced until");
  await press(page, "Edit errors");
  assert.equal(await page.getByLabel("Notify").inputValue(), "oncall");
  await fill(page, "Threshold", "10");
  await submit(page);
  await received("[RESOLVED] errors: 3 records with service api");
  assert.match(cli("saved-search", "describe", "errors"), /--above 10 --by service --notify oncall\n.*ok, silenced/);
  await press(page, "Saved");
  await press(page, "End the silence of errors");
  await page.getByRole("button", { name: "Silence errors" }).waitFor();

  await page.goto("cluster?runbook=ChronikDiskFull");
  await see(page, "Runbook: ChronikDiskFull");
});
