// Three nodes, of which the test kills one.
const assert = require("node:assert/strict");
const { agreedCount, countOf, withLinesArriving } = require("./agreement");
const { browserTest, cli, indexed, nodes, produce } = require("./helpers");

browserTest("during a failover, a result is whole or says that it is not", "root", async (page) => {
  cli("topic", "create", "logs", "-p", "6", "-r", "3", "-c", "search.enable=true");
  const errors = Array.from({ length: 20 }, () => ({ value: '{"level":"error"}' }));
  for (let partition = 0; partition < 6; partition++) await produce("logs", partition, errors);
  await indexed("logs", 120);
  const open = () => page.goto("search?topic=logs&from=-5m&q=level:error+");
  await withLinesArriving("logs", 6, async () => {
    await open();
    assert.ok((await agreedCount(page)) >= 120);
    await open();
    await countOf(page);
    process.kill(nodes[2].pid, "SIGKILL"); // between the first page and the others
    await agreedCount(page);
    let count;
    for (const end = Date.now() + 60_000; count === undefined && Date.now() < end; count = await agreedCount(page))
      await open();
    assert.ok(count > 120, "the result has not become complete again");
  });
});
