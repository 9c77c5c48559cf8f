import { applyPatch, diffArrays, structuredPatch } from 'diff';
import { formatPolicy, splitPolicy, syntaxProblem } from './document';

export interface DiffLine {
  /** A gap stands for unchanged lines that are left out. */
  kind: 'same' | 'added' | 'removed' | 'gap';
  text: string;
  /** The line's number in the new policy. */
  number?: number;
}

/** Bounds the comparison, whose cost is quadratic. Beyond it, the whole policy counts as replaced. */
const maxEditLength = 2000;
const contextLines = 4;

/** Appending to a list adds a comma to the line before, which is no change of that line. */
function withoutComma(line: string): string {
  return line.endsWith(',') ? line.slice(0, -1) : line;
}

/** Compares two policies line by line, whatever their layout. */
export function diffPolicies(before: string, after: string): DiffLine[] {
  const oldLines = formatPolicy(before).split('\n');
  const newLines = formatPolicy(after).split('\n');
  const changes = diffArrays(oldLines.map(withoutComma), newLines.map(withoutComma), { maxEditLength }) ?? [
    { removed: true, added: false, count: oldLines.length },
    { removed: false, added: true, count: newLines.length },
  ];
  const lines: DiffLine[] = [];
  let [oldAt, newAt] = [0, 0];
  for (const { added, removed, count } of changes) {
    const kind = added ? 'added' : 'same';
    for (let i = 0; i < count; i++) {
      if (removed) lines.push({ kind: 'removed', text: oldLines[oldAt + i] ?? '' });
      else lines.push({ kind, text: newLines[newAt + i] ?? '', number: newAt + i + 1 });
    }
    if (!added) oldAt += count;
    if (!removed) newAt += count;
  }
  return lines;
}

/** Replaces the unchanged lines that are far from any change by gaps. */
export function collapse(lines: DiffLine[]): DiffLine[] {
  const nearChange = (index: number) =>
    lines.slice(Math.max(index - contextLines, 0), index + contextLines + 1).some(({ kind }) => kind !== 'same');
  const shown: DiffLine[] = [];
  let hidden = 0;
  lines.forEach((line, index) => {
    if (nearChange(index)) {
      hidden = 0;
      shown.push(line);
      return;
    }
    if (hidden > 0) shown.pop();
    hidden++;
    shown.push({ kind: 'gap', text: hidden === 1 ? '1 unchanged line' : `${hidden} unchanged lines` });
  });
  return shown;
}

/** Merges whole statements, whose order has no meaning. It fails if both sides have changed or removed the same one. */
function mergeStatements(...policies: [base: string, mine: string, theirs: string]): string | undefined {
  const [base, mine, theirs] = policies.map(splitPolicy);
  if (!base || !theirs || mine?.start !== base.start || mine.end !== base.end) return undefined;
  const removed = base.statements.filter((each) => !mine.statements.includes(each));
  if (removed.some((each) => !theirs.statements.includes(each))) return undefined;
  const added = mine.statements.filter((each) => !base.statements.includes(each) && !theirs.statements.includes(each));
  // An edited statement keeps its place.
  const kept = theirs.statements.flatMap((each) => (removed.includes(each) ? added.splice(0, 1) : each));
  return formatPolicy(`${theirs.start}[${[...kept, ...added].join()}]${theirs.end}`);
}

/** Applies the changes from base to mine to theirs. It returns undefined if the two overlap. */
export function mergePolicies(base: string, mine: string, theirs: string): string | undefined {
  return mergeStatements(base, mine, theirs) ?? mergeLines(base, mine, theirs);
}

function mergeLines(base: string, mine: string, theirs: string): string | undefined {
  const options = { context: contextLines, maxEditLength };
  const patch = structuredPatch('', '', formatPolicy(base), formatPolicy(mine), '', '', options);
  const merged = patch && applyPatch(formatPolicy(theirs), patch);
  return merged && !syntaxProblem(merged) ? merged : undefined;
}
