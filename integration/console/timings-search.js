const { browserTest, indexed, show } = require("./helpers");
const { report, type } = require("./timing");

browserTest("search as you type on 1 million records", "", async (page) => {
  await indexed("logs", 1_000_000, 300_000);
  const [rows, histogram] = [[], []];
  for (const query of ["payment timeout", "user4711", "parcel rejected mail", "level:error delayed"]) {
    await show(page, ["search?topic=logs", ".facet .share"]);
    const times = await type(page, query, [".rows", ".total"]);
    rows.push(...times[0]);
    histogram.push(...times[1]);
  }
  for (const check of [report("key to rows", rows, 100), report("key to histogram", histogram, 300)]) check();
});
