export interface DiffLine {
  kind: "same" | "added" | "removed";
  text: string;
}

/** Above this many pairs of differing lines, the whole middle counts as replaced. */
const maxPairs = 4_000_000;

const linesOf = (kind: DiffLine["kind"], lines: string[]) => lines.map((text): DiffLine => ({ kind, text }));

/** Returns the lines of both texts, with a longest common subsequence unchanged. */
export function diff(before: string[], after: string[]): DiffLine[] {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) head++;
  let tail = 0;
  while (tail < shorter - head && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [
    ...linesOf("same", after.slice(0, head)),
    ...diffMiddle(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...linesOf("same", after.slice(after.length - tail)),
  ];
}

function diffMiddle(before: string[], after: string[]): DiffLine[] {
  if (before.length * after.length > maxPairs) return [...linesOf("removed", before), ...linesOf("added", after)];
  const width = after.length + 1;
  const lengths = new Uint16Array((before.length + 1) * width);
  const common = (i: number, j: number) => lengths[i * width + j] ?? 0;
  for (let i = before.length - 1; i >= 0; i--)
    for (let j = after.length - 1; j >= 0; j--)
      lengths[i * width + j] =
        before[i] === after[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
  const lines: DiffLine[] = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    if (before[i] === after[j]) {
      lines.push({ kind: "same", text: after[j++] ?? "" });
      i++;
    } else if (i < before.length && common(i + 1, j) >= (j < after.length ? common(i, j + 1) : 0))
      lines.push({ kind: "removed", text: before[i++] ?? "" });
    else lines.push({ kind: "added", text: after[j++] ?? "" });
  }
  return lines;
}
