import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { positionOf, type Problem } from './document';

/** The API accepts a policy with these warnings, but it is almost never what its author means. */
const serious = ['IneffectiveDeny', 'CannotDescribe', 'Lockout'];
const label = 'Use this policy anyway';

/** Refuses a policy with a serious warning until the user ticks `checkbox`. An edit takes the tick back. */
export function useOverride(text: string) {
  const [refused, setRefused] = useState<{ text: string; overridden: boolean }>();
  const current = refused?.text === text ? refused : undefined;

  function refuseUnlessOverridden(problems: Problem[]): void {
    const reasons = problems
      .filter(({ code = '' }) => serious.includes(code))
      .map(({ from, message }) => (from === undefined ? message : `Line ${positionOf(text, from).line}: ${message}`));
    if (reasons.length === 0 || current?.overridden) return;
    setRefused({ text, overridden: false });
    throw new Error(`${reasons.join(' ')} Correct the policy, or select “${label}”.`);
  }

  const checkbox = current && (
    <Checkbox
      key="override"
      checked={current.overridden}
      onChange={({ detail }) => setRefused({ text, overridden: detail.checked })}
    >
      {label}
    </Checkbox>
  );
  return { refuseUnlessOverridden, checkbox };
}
