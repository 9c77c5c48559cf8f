import Alert from '@cloudscape-design/components/alert';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import type { KeyMetadata } from './api';
import type { Dependent } from './dependents';
import { DependentList } from './DependentTable';
import { holdersOf } from './holder';
import { Holders } from './Holders';
import { KeyDescription } from './KeyDescription';
import type { Right } from './rights';
import type { Impact } from './useImpact';
import { pendingDeletion, type Key } from './useKey';

// The parts that the dialogs for changing aliases and tags share.

interface Warning {
  header: string;
  children: ReactNode;
}

export function Losers({ header, rights, metadata, children }: Warning & { rights: Right[]; metadata: KeyMetadata }) {
  if (rights.length === 0) return null;
  return (
    <div role="group" aria-label={header}>
      <Alert type="warning" header={header}>
        <Holders holders={holdersOf(rights)} metadata={metadata} />
        {children}
      </Alert>
    </div>
  );
}

/** A key that is pending deletion can get no other name. */
export const hasLastName = ({ metadata, aliases }: Key) => aliases?.length === 1 && !pendingDeletion(metadata.KeyState);

export function LastName({ alias }: { alias: string }) {
  return (
    <Alert type="warning" header="This is the key's last name">
      Old data and signatures will still need this key, and deleting another key with this name will not erase them. Add
      another alias first, such as {alias}-old.
    </Alert>
  );
}

export function AliasValues({ header, values = [], children }: Warning & { values?: Dependent[] }) {
  if (values.length === 0) return null;
  return (
    <SpaceBetween size="xs">
      <Alert type="warning" header={header}>
        {children}
      </Alert>
      <DependentList items={values} label="Values" pageSize={5} />
    </SpaceBetween>
  );
}

export function AboutKey({ impact }: { impact: Impact }) {
  return (
    <ExpandableSection headerText="Who and what uses this key">
      <KeyDescription impact={impact} />
    </ExpandableSection>
  );
}
