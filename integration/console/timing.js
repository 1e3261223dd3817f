const assert = require("node:assert/strict");

/**
 * Resolves to the ms from the next key press to the frame that shows each element
 * with its new content. It runs in the page, so that the test's own round trips do not count.
 */
function watch(selectors) {
  return new Promise((done) => {
    const times = [];
    let pressed;
    const frame = () => {
      selectors.forEach((selector, at) => {
        if (times[at] === undefined && document.querySelector(selector)?.ariaBusy === "false")
          times[at] = performance.now() - pressed;
      });
      if (selectors.every((_, at) => times[at] !== undefined)) done(times);
      else requestAnimationFrame(frame);
    };
    addEventListener(
      "keydown",
      (event) => {
        pressed = event.timeStamp;
      },
      { once: true, capture: true },
    );
    addEventListener("input", () => requestAnimationFrame(frame), { once: true });
  });
}

/** Types text a key at a time, and returns the times of each key for each selector. */
async function type(page, text, selectors) {
  const times = selectors.map(() => []);
  for (const key of text) {
    await page.evaluate(`void (window.watched = (${watch})(${JSON.stringify(selectors)}))`);
    await page.keyboard.type(key);
    for (const [at, ms] of (await page.evaluate("window.watched")).entries()) times[at].push(ms);
  }
  return times;
}

/** Prints the figures, and returns a check of the median against its target. */
function report(name, times, target) {
  const at = (part) => Math.round(times.toSorted((a, b) => a - b)[Math.floor(times.length * part)]);
  console.log(`${name}: p50 ${at(0.5)} ms, p90 ${at(0.9)} ms, of ${times.length}`);
  return () => assert.ok(at(0.5) < target, `${name}: p50 is not under ${target} ms`);
}

module.exports = { report, type };
