import { useEffect, useState } from 'react';
import { toError } from '../api/errors';
import { useSession } from '../session/context';
import type { Check, CheckResult, Finding } from './check';

/** A check that is still running has neither a result nor an error. */
export interface Outcome {
  check: Check;
  data?: CheckResult;
  error?: Error;
}

function rank({ data, error }: Outcome): number {
  if (data?.findings.length) return 0;
  if (error) return 1;
  if (data?.partial) return 2;
  return data ? 4 : 3;
}

/** The cluster also warns of deadlines. This drops its warning if another check shows the resource. */
function withoutRepeats(outcomes: Outcome[]): Outcome[] {
  const shown = outcomes.flatMap(({ data }) => data?.findings ?? []).flatMap(({ arns }) => arns ?? []);
  const isNew = ({ arns, text }: Finding) => arns !== undefined || !shown.some((other) => text.includes(other));
  return outcomes.map(({ data, ...outcome }) => ({
    ...outcome,
    data: data && { ...data, findings: data.findings.filter(isNew) },
  }));
}

/** Runs the checks, again in each round, and returns the warnings first. A slow check delays no other. */
export function useOutcomes(checks: Check[], round: number, ownOnly: boolean): Outcome[] {
  const session = useSession();
  const [finished, setFinished] = useState<Outcome[]>([]);
  useEffect(() => {
    const controller = new AbortController();
    const finish = (outcome: Outcome) => {
      if (!controller.signal.aborted) setFinished((others) => [...others, outcome]);
    };
    setFinished([]);
    for (const check of checks) {
      check.run(session, controller.signal, ownOnly).then(
        (data) => finish({ check, data }),
        (error: unknown) => finish({ check, error: toError(error) }),
      );
    }
    return () => controller.abort();
  }, [session, checks, round, ownOnly]);
  const outcomes = checks.map((check) => finished.find((outcome) => outcome.check === check) ?? { check });
  return withoutRepeats(outcomes).sort((a, b) => rank(a) - rank(b));
}
