import { useEffect } from 'react';
import type { Client } from '../api/client';
import { unlessDenied } from '../api/errors';
import { prefixesOf } from '../iam/ownership';
import { useSession } from '../session/context';
import { href, navigate, shownLocation } from '../shell/router';
import { useLoad, type Load } from '../ui/useLoad';
import { allowedActions, describeKey, listAliases, listAll } from './api';
import type { KeyMetadata, LastUsage, Rotation, RotationStatus, Tag } from './api';
import { rotates } from './kinds';
import { aliasName } from './links';

export const pendingDeletion = (state: string) => state === 'PendingDeletion' || state === 'PendingReplicaDeletion';
const always = () => true;
const enabled = ({ KeyState }: KeyMetadata) => KeyState === 'Enabled';
const editable = ({ KeyState }: KeyMetadata) => !pendingDeletion(KeyState);
const rotatable = (key: KeyMetadata) =>
  enabled(key) && rotates(key) && key.MultiRegionConfiguration?.MultiRegionKeyType !== 'REPLICA';

/** The actions of the key's pages, and for which keys each can succeed. */
const actions = {
  'kms:EnableKey': ({ KeyState }) => KeyState === 'Disabled',
  'kms:DisableKey': ({ KeyState }) => KeyState === 'Enabled' || KeyState === 'Unavailable',
  'kms:ScheduleKeyDeletion': editable,
  'kms:CancelKeyDeletion': ({ KeyState }) => pendingDeletion(KeyState),
  'kms:UpdateKeyDescription': editable,
  'kms:EnableKeyRotation': (key) => rotatable(key) && key.Origin === 'AWS_KMS',
  'kms:DisableKeyRotation': (key) => rotatable(key) && key.Origin === 'AWS_KMS',
  'kms:RotateKeyOnDemand': rotatable,
  'kms:GetKeyRotationStatus': rotates,
  'kms:ListKeyRotations': rotates,
  'kms:ReplicateKey': (key) => enabled(key) && key.MultiRegionConfiguration?.MultiRegionKeyType === 'PRIMARY',
  'kms:CreateAlias': editable,
  'kms:UpdateAlias': always,
  'kms:DeleteAlias': always,
  'kms:TagResource': editable,
  'kms:UntagResource': always,
  'kms:ListResourceTags': always,
  'kms:GetKeyLastUsage': always,
  'kms:GetKeyPolicy': always,
  'kms:PutKeyPolicy': always,
  'kms:ListGrants': always,
  'kms:RevokeGrant': always,
  'kms:GetPublicKey': always,
  'kmsd:ExplainAccess': always,
  'kms:ListAliases': always,
  'cloudtrail:LookupEvents': always,
} satisfies Record<string, (key: KeyMetadata) => boolean>;

export type KeyAction = keyof typeof actions;

const accountActions = ['kms:ListAliases', 'cloudtrail:LookupEvents'];

/** A key as its pages show it. The facts that the user may not read are absent. */
export interface Key {
  metadata: KeyMetadata;
  /** The first alias, or else the key ID. */
  name: string;
  aliases?: string[];
  rotation?: RotationStatus;
  /** The oldest first. */
  rotations?: Rotation[];
  /** The materials that no longer decrypt what callers send. */
  retired?: Rotation[];
  usage?: LastUsage;
  /** The values of the tag that decides which team owns the key. */
  prefixes?: string[];
  /** Is set for a member of that team, who can share the key with applications but not edit its policy. */
  sharesOnlyWithApps: boolean;
  /** Reports whether the user is allowed an action, and the key's kind and state permit it. */
  offers: (action: KeyAction) => boolean;
}

/** What each part of the key's page receives. */
export interface KeyProps {
  subject: Key;
  reload: () => void;
}

function offeredActions(client: Client, key: KeyMetadata, signal: AbortSignal): Promise<Map<string, boolean>> {
  const checks = Object.entries(actions)
    .filter(([, possible]) => possible(key))
    .map(([action]) => ({ action, resource: accountActions.includes(action) ? undefined : key.Arn }));
  return allowedActions(client, checks, signal);
}

export async function loadKey(client: Client, keyId: string, signal: AbortSignal): Promise<Key> {
  const metadata = await describeKey(client, keyId, { signal });
  // Asking first keeps AccessDenied events, which nobody meant to cause, out of the audit log.
  const offered = await offeredActions(client, metadata, signal);
  const input = { KeyId: metadata.Arn };
  const read = <Output>(operation: string, call = () => client.kms<Output>(operation, input, { signal })) =>
    offered.has(`kms:${operation}`) ? call().catch(unlessDenied) : undefined;
  const [aliases, rotation, usage, tags] = await Promise.all([
    read('ListAliases', () => listAliases(client, metadata.Arn, signal)),
    read<RotationStatus>('GetKeyRotationStatus'),
    read<LastUsage>('GetKeyLastUsage'),
    read('ListResourceTags', () => listAll<Tag>(client, { operation: 'ListResourceTags', input }, 'Tags', signal)),
  ]);
  // This follows the status, so that it includes a rotation that has just ended.
  const allMaterials = { operation: 'ListKeyRotations', input: { ...input, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' } };
  const materials = await read('ListKeyRotations', () => listAll<Rotation>(client, allMaterials, 'Rotations', signal));
  const rotations = materials?.filter(({ RotationDate }) => RotationDate);
  const retired = materials?.filter(({ KmsdRetirementDate }) => KmsdRetirementDate);
  const name = aliases?.[0] ? aliasName(aliases[0]) : metadata.KeyId;
  const prefixes = tags && prefixesOf(tags);
  const sharesOnlyWithApps =
    Boolean(prefixes?.some(Boolean)) && offered.get('kms:PutKeyPolicy') === false && !offered.has('kms:UntagResource');
  const offers = (action: KeyAction) => offered.has(action);
  return { metadata, name, aliases, rotation, rotations, retired, usage, prefixes, sharesOnlyWithApps, offers };
}

const pollMs = 1000;

/** Reports whether the cluster is finishing a change in the background. */
export function isChanging({ metadata: { KeyState }, rotation }: Key): boolean {
  const rotating = KeyState === 'Enabled' && Boolean(rotation?.OnDemandRotationStartDate);
  return rotating || KeyState === 'Creating' || KeyState === 'Updating';
}

/** Returns the name for a key that cannot come to mean another one. */
function permanentName({ KeyId, Arn }: KeyMetadata, account: string): string {
  return Arn.split(':')[4] === account ? KeyId : Arn;
}

/**
 * Loads the key that the address names, and replaces an alias there with the key's ID. It keeps reloading the key
 * during a change that the cluster finishes in the background.
 */
export function useKey(keyId: string): Load<Key> {
  const { client, identity } = useSession();
  const state = useLoad((signal) => loadKey(client, keyId, signal), [client, keyId]);
  const { data, reload } = state;
  const permanent = data ? permanentName(data.metadata, identity.account) : keyId;
  useEffect(() => {
    if (permanent === keyId) return;
    const { path, query } = shownLocation();
    const target = path.replace(/^\/keys\/[^/]+/, `/keys/${encodeURIComponent(permanent)}`);
    navigate(href(target, Object.fromEntries(query)), { replace: true });
  }, [permanent, keyId]);
  useEffect(() => {
    if (!data || !isChanging(data)) return;
    const timer = setTimeout(reload, pollMs);
    return () => clearTimeout(timer);
  }, [data, reload]);
  return permanent === keyId ? state : { loading: true, reload };
}
