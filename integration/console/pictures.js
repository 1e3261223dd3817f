// Takes a picture of every screen, light and dark, at the widths of a desktop and a phone.
const { test } = require("node:test");
const { join } = require("node:path");
const { api, cli, indexed, open, password, press, produce, screens, see, show } = require("./helpers");

async function take(page, name) {
  for (const [width, height] of [
    [1280, 800],
    [390, 844],
  ]) {
    await page.setViewportSize({ width, height });
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(process.env.CHRONIK_PICTURES, `${name}-${width}-${colorScheme}.png`) });
    }
  }
  await page.setViewportSize({ width: 1280, height: 800 });
}

const orders = (partition, count) =>
  produce(
    "orders",
    partition,
    Array.from({ length: count }, (_, n) => ({
      key: `order-${1000 + n * 3 + partition}`,
      value: JSON.stringify({
        status: n % 9 ? "paid" : "failed",
        item: ["red kettle", "steel lamp", "blue chair"][n % 3],
        cents: 990 + ((n * 371) % 9000),
      }),
    })),
  );

async function populate() {
  for (const [name, partitions] of Object.entries({ orders: 3, payments: 6, "shipments.v2": 3, inventory: 12 })) {
    cli(
      "topic",
      "create",
      name,
      "--partitions",
      String(partitions),
      "--config",
      `search.enable=${name !== "inventory"}`,
    );
  }
  for (const partition of [0, 1, 2]) await orders(partition, 200);
  for (const [group, count] of Object.entries({ billing: 600, analytics: 250 })) {
    cli("consume", "orders", "--group", group, "-n", String(count));
  }
  for (const partition of [0, 1, 2]) await orders(partition, 90 + partition * 70);
  for (const user of ["alice", "grafana"]) await api("users", { user, password });
  cli("acl", "create", "alice", "read", "write", "--topic", "orders*");
  cli("acl", "create", "grafana", "read", "--topic", "*");
  await api("tenants", { name: "acme", limits: { partitions: 100, storage_bytes: 2 ** 34 } });
}

test("pictures", async () => {
  const { page: outside } = await open("");
  await show(outside, ["", "form"]);
  await take(outside, "sign-in");
  const { page } = await open("root");
  await show(page, ["", ".welcome"]);
  await take(page, "welcome");
  await press(page, "Load sample data");
  await page.waitForURL(/topic=/);
  await indexed("sample-logs", 3000);
  await populate();
  const more = {
    "no-match": ["search?topic=sample-logs&q=zebra", ".empty"],
    error: ["topics/missing", ".notice"],
    scan: ["search?topic=inventory", ".empty"],
  };
  for (const [name, screen] of Object.entries({ ...screens, ...more })) {
    await show(page, screen);
    await take(page, name);
  }
  await show(page, screens.group);
  await press(page, "Reset offsets");
  await page.getByLabel("Topic", { exact: true }).selectOption("orders");
  await page.getByLabel("Reset to").selectOption("earliest");
  await see(page, "again");
  await take(page, "reset");
  await show(page, screens.record);
  await press(page, "Replay");
  await take(page, "replay");
});
