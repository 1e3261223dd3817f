// Reads one result in the four ways that the search screen offers, while records keep arriving.
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { eventually, press, produce, submit } = require("./helpers");

/**
 * Sends about 40 lines a second while run runs. A line that a failover rejects is left out. Every ninth is an error, so a
 * tail of those that begins within 45 s of its search skips none.
 */
async function withLinesArriving(topic, partitions, run) {
  let running = true;
  const sending = (async () => {
    for (let n = 0; running; n++) {
      const value = JSON.stringify({ level: n % 9 ? "info" : "error", message: `line ${n}` });
      await Promise.all([produce(topic, n % partitions, [{ value }]).catch(() => {}), sleep(25)]);
    }
  })();
  try {
    await run();
  } finally {
    running = false;
    await sending;
  }
}

async function countOf(page) {
  const total = page.locator(".total[aria-busy=false] b", { hasText: /\d record/ });
  return Number((await total.innerText()).replace(/\D/g, ""));
}

/** Loads all pages, and returns the positions of their records. */
async function listed(page) {
  await countOf(page);
  const more = page.getByRole("button", { name: /^(Load more|Loading…)$/ });
  await eventually(async () => {
    if (await more.isVisible()) await more.dispatchEvent("click");
    assert.equal(await more.count(), 0);
  });
  await sleep(400); // the rows below the window are drawn last
  return (await page.locator("td.position").allTextContents()).sort();
}

/** Returns undefined if the dialog says that records would be missing. */
async function exported(page) {
  await press(page, "Export");
  const download = page.waitForEvent("download");
  const refusal = page.getByText("Nothing was exported").waitFor();
  await submit(page);
  const file = await Promise.any([download, refusal]);
  if (!file) return press(page, "Cancel");
  const records = readFileSync(await file.path(), "utf8")
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line));
  return records.map(({ partition, offset }) => `${partition}:${offset}`).sort();
}

async function copiedLink(page) {
  await press(page, "Copy link");
  await page.getByText("Copied a link").waitFor();
  return page.evaluate(() => navigator.clipboard.readText());
}

const saysIncomplete = (page) => page.getByText("These results are incomplete").isVisible();

/**
 * Checks that the count, the rows, the export and a link agree. It returns the count, or undefined if the console has said that
 * records are missing. between runs before the link is opened.
 */
async function agreedCount(page, between = () => {}) {
  const [count, rows] = [await countOf(page), await listed(page)];
  if (await saysIncomplete(page)) return undefined;
  assert.equal(rows.length, count);
  const inFile = await exported(page);
  if (!inFile) return undefined;
  assert.deepEqual(inFile, rows);
  assert.deepEqual([await countOf(page), await listed(page)], [count, rows], "the export has changed the screen");
  const link = await copiedLink(page);
  await between();
  const other = await page.context().newPage();
  try {
    await other.goto(link);
    const seen = [await countOf(other), await listed(other)];
    if (await saysIncomplete(other)) return undefined;
    assert.deepEqual(seen, [count, rows]);
  } finally {
    await other.close();
  }
  return count;
}

module.exports = { agreedCount, copiedLink, countOf, listed, withLinesArriving };
