import Box from '@cloudscape-design/components/box';
import Link from '@cloudscape-design/components/link';
import type { TableProps } from '@cloudscape-design/components/table';
import type { ReactNode } from 'react';
import type { InventoryKey } from '../api/admin.gen';
import { Lines } from '../policy/Lines';
import { CamelCase } from '../ui/CamelCase';
import { formatDate, formatRelative } from '../ui/format';
import { Time } from '../ui/Time';
import './keys.css';
import { KeyState } from './KeyState';
import { originName, rotates, specName, typeOf } from './kinds';
import { aliasName, keyHref } from './links';
import { NoPermission } from './NoPermission';

function WithDetail({ detail, children }: { detail?: ReactNode; children: ReactNode }) {
  return (
    <>
      <div>{children}</div>
      <Box variant="small" display="block">
        {detail}
      </Box>
    </>
  );
}

function muted(text: string) {
  return <Box color="text-status-inactive">{text}</Box>;
}

function name({ keyId, aliases = [], description, denied = [] }: InventoryKey) {
  const [first, ...others] = aliases.map(aliasName);
  const text = first ?? keyId;
  const fallback = denied.includes('kms:ListAliases') ? 'No permission to read aliases' : 'No alias';
  const detail = <span className="key-description wrap">{description || (first ? keyId : fallback)}</span>;
  return (
    <WithDetail detail={detail}>
      <span className="wrap">
        <Link href={keyHref(keyId)}>{text}</Link>
      </span>
      {others.length > 0 && <Box variant="small">&nbsp;and {others.length} more</Box>}
    </WithDetail>
  );
}

function type({ keySpec = '', keyUsage = '', origin = '', keyManager, multiRegion }: InventoryKey) {
  const traits = [
    specName(keySpec),
    origin !== 'AWS_KMS' && originName(origin),
    multiRegion && 'Multi-Region',
    keyManager === 'AWS' && 'AWS managed',
  ];
  const { label } = typeOf({ KeySpec: keySpec, KeyUsage: keyUsage });
  return <WithDetail detail={traits.filter(Boolean).join(' · ')}>{label}</WithDetail>;
}

function lastUse({ lastUsed, lastOperation }: InventoryKey) {
  if (!lastUsed) return muted('Never');
  return (
    <WithDetail detail={lastOperation && <CamelCase text={lastOperation} />}>
      <Time value={lastUsed} relative />
    </WithDetail>
  );
}

function date(value?: string) {
  return value ? <WithDetail detail={formatRelative(value)}>{formatDate(value)}</WithDetail> : muted('–');
}

function rotation({ nextRotation, keySpec, origin = '' }: InventoryKey) {
  if (nextRotation) return date(nextRotation);
  if (keySpec && !rotates({ KeySpec: keySpec, Origin: origin })) return muted('–');
  return muted(origin === 'EXTERNAL' ? 'On demand' : 'Off');
}

function tags(row: InventoryKey) {
  return <Lines items={(row.tags ?? []).map(({ key, value }) => (value ? `${key}=${value}` : key))} />;
}

function column(id: string, header: string, minWidth: number, cell: (row: InventoryKey) => ReactNode, action?: string) {
  const guarded = (row: InventoryKey) =>
    action && row.denied?.includes(action) ? <NoPermission action={action} /> : cell(row);
  const ariaLabel = ({ sorted, descending }: TableProps.LabelData) =>
    `${header}, ${sorted ? `sorted ${descending ? 'descending' : 'ascending'}` : 'not sorted'}`;
  return {
    id,
    title: header,
    header,
    minWidth,
    cell: guarded,
    sortingField: id,
    ariaLabel,
    isRowHeader: id === 'alias',
  };
}

export const listColumns = [
  column('alias', 'Alias', 220, name),
  column('keyId', 'Key ID', 200, ({ keyId }) => <span className="wrap">{keyId}</span>),
  column('state', 'State', 130, ({ state = '' }) => <KeyState state={state} />),
  column('keySpec', 'Type', 190, type),
  column('lastUsed', 'Last use', 130, lastUse, 'kms:GetKeyLastUsage'),
  column('nextRotation', 'Next rotation', 150, rotation, 'kms:GetKeyRotationStatus'),
  column('deletionDate', 'Deletion date', 150, ({ deletionDate }) => date(deletionDate)),
  column('created', 'Created', 150, ({ created }) => date(created)),
  column('tags', 'Tags', 180, tags, 'kms:ListResourceTags'),
];

export const defaultColumns = ['alias', 'state', 'keySpec', 'lastUsed', 'nextRotation', 'deletionDate'];
