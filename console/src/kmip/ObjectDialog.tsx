import Box from '@cloudscape-design/components/box';
import Modal from '@cloudscape-design/components/modal';
import type { KMIPObject } from '../api/admin.gen';
import { Time } from '../ui/Time';
import { EventsButton, Summary } from '../values/details';
import { FullKey, ObjectState, ObjectType } from './cells';

interface Props {
  object: KMIPObject;
  audited: boolean;
  onClose: () => void;
}

export function ObjectDialog({ object, audited, onClose }: Props) {
  const names = (object.names ?? []).map((name, index) => (
    <div key={index} className="wrap">
      {name}
    </div>
  ));
  const items = [
    { label: 'Names', value: names.length > 0 ? names : '–' },
    { label: 'Unique identifier', value: <span className="wrap">{object.id}</span> },
    { label: 'Type', value: <ObjectType object={object} /> },
    { label: 'State', value: <ObjectState state={object.state} /> },
    { label: 'Group', value: <span className="wrap">{object.group}</span> },
    { label: 'Region', value: object.region },
    { label: 'Created', value: <Time value={object.created} /> },
    { label: 'Last change', value: <Time value={object.changed} /> },
    { label: 'KMS key', value: <FullKey arn={object.key} region={object.region} /> },
  ];
  const footer = audited && (
    <Box float="right">
      <EventsButton arn={object.arn} region={object.region} />
    </Box>
  );
  return (
    <Modal visible size="large" header="KMIP object" closeAriaLabel="Close" onDismiss={onClose} footer={footer}>
      <Summary items={items} arn={object.arn} />
    </Modal>
  );
}
