import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';

export interface CurrentVersion {
  version: string;
  /** Says whether an attempt of this dialog has stored it. */
  own: boolean | 'maybe';
}

export function overtaken(name: string): string {
  return `Your value of ${name} is stored, but somebody else stored one at the same moment. Compare the latest versions.`;
}

const theirs = {
  message: 'Somebody else has changed the value meanwhile.',
  label: 'Replace their value with mine',
  description: 'Their version stays in the history.',
};

const maybeOwn = {
  message:
    'A new version has been stored under your name. It is your attempt that got no answer, or it comes from another tab or program.',
  label: 'Store my value even if that version is another one',
  description: 'That version stays in the history.',
};

/**
 * Notices if somebody else stores a value while a dialog is open. Neither service has a conditional write.
 * `opened` is the version that was current at first. It and `current` are absent if the user may not know.
 */
export function useVersionCheck(opened?: string, current?: () => Promise<CurrentVersion>) {
  const [base, setBase] = useState(opened);
  const [conflict, setConflict] = useState<{ version: string; texts: typeof theirs; accepted: boolean }>();
  const replaced = conflict?.accepted ? conflict.version : base;

  /** Fails if the current version is neither the expected one nor that of an earlier attempt. */
  async function check(): Promise<void> {
    const now = await current?.();
    if (!now || now.own === true || now.version === replaced) return;
    const texts = now.own === 'maybe' ? maybeOwn : theirs;
    setConflict({ version: now.version, texts, accepted: false });
    throw new Error(texts.message);
  }

  /** Runs `read`, and then expects the version that it has read. It tells `read` whether that is an unexpected one. */
  async function rebase(read: (hasChanged: boolean) => Promise<void>): Promise<void> {
    // In this order, a value that is stored between the two calls counts as somebody else's change.
    const now = await current?.();
    await read(now !== undefined && now.version !== replaced);
    if (!now) return;
    setBase(now.version);
    setConflict(undefined);
  }

  const checkbox = conflict && (
    <Checkbox
      key="conflict"
      checked={conflict.accepted}
      description={conflict.texts.description}
      onChange={({ detail }) => setConflict({ ...conflict, accepted: detail.checked })}
    >
      {conflict.texts.label}
    </Checkbox>
  );
  const blocked = conflict?.accepted === false ? 'The value has changed meanwhile.' : undefined;
  return { check, rebase, replaced, checkbox, blocked };
}

export type VersionCheck = ReturnType<typeof useVersionCheck>;
