const { browserTest, see } = require("./helpers");
const { report, type } = require("./timing");

browserTest("a list of 10,000 topics", "", async (page) => {
  await page.addInitScript(() => {
    window.listed = new Promise((done) => {
      const frame = () => (document.querySelector("td a") ? done(performance.now()) : requestAnimationFrame(frame));
      frame();
    });
  });
  const [loads, requests] = [[], []];
  for (let round = 0; round < 11; round++) {
    await page.goto("topics");
    loads.push(await page.evaluate("window.listed"));
    requests.push(
      await page.evaluate(
        () => performance.getEntriesByType("resource").find((r) => r.name.includes("api/topics")).duration,
      ),
    );
  }
  await see(page, "10,000 topics");
  await page.keyboard.press("/");
  const [keys] = await type(page, "team-42.events-", [".list"]);
  for (const check of [
    report("the request for the list", requests, 300),
    report("page load to topics", loads, 300),
    report("key to filtered topics", keys, 100),
  ])
    check();
});
