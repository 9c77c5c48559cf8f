import { hasCode, isDenied, toError } from '../api/errors';
import { keyKind, maxPolicyLength, type Rights } from '../iam/rights';
import type { KeyMetadata } from '../keys/api';
import { keyReference } from '../keys/links';
import type { Session } from '../session/context';
import { keyPrefix, wordsOf, type FormTexts } from './fields';

function arnOf({ region, identity }: Session, service: string, prefix: string, name: string): string {
  return name.startsWith('arn:') ? name : `arn:aws:${service}:${region}:${identity.account}:${prefix}${name}`;
}

async function findKey(session: Session, name: string): Promise<[arn: string, kind: string]> {
  const KeyId = keyReference(name);
  try {
    const { KeyMetadata: key } = await session.client.kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId });
    return [key.Arn, keyKind(key)];
  } catch (error) {
    const arn = arnOf(session, 'kms', 'key/', KeyId);
    if (!isDenied(error)) throw error;
    if (/^arn:aws:kms:[a-z\d-]+:\d{12}:key\/[\w-]+$/.test(arn)) return [arn, 'KeysOfUnknownType'];
    throw new Error(`You may not describe ${name}. Enter its key ID or key ARN, which needs no permission.`, {
      cause: error,
    });
  }
}

/** An explicit alias is a key, even with a final slash. */
const isKeyPrefix = (name: string) => name.endsWith('/') && !/(^|:)alias\//.test(name);

const keysBelow = (session: Session, prefix: string) => `${arnOf(session, 'kms', 'key/', prefix)}*`;

/** Refuses the name of a key, because the user may have meant only that. */
async function findKeyPrefix(session: Session, name: string): Promise<string> {
  try {
    await session.client.kms('DescribeKey', { KeyId: `alias/${name}` });
  } catch (error) {
    if (!keyPrefix.test(name))
      throw new Error(`${name}: a prefix has up to 64 lower-case letters, digits and _ - /`, { cause: error });
    if (hasCode(error, 'NotFoundException')) return keysBelow(session, name);
    throw error;
  }
  throw new Error(
    `A key has the name ${name}. For that key, write alias/${name}. For the prefix, first rename the key.`,
  );
}

async function findSecret(session: Session, name: string, writing: boolean): Promise<string> {
  const arn = arnOf(session, 'secretsmanager', 'secret:', name);
  if (name.endsWith('/')) return `${arn}*`;
  const found = await session.client
    .json<{ ARN: string }>('secretsmanager', 'DescribeSecret', { SecretId: name })
    .catch((error: unknown) => {
      const missing = hasCode(error, 'ResourceNotFoundException');
      const canBeCreated = missing && writing && arn !== name;
      if (isDenied(error) || canBeCreated) return undefined;
      throw new Error(
        missing ? `There is no secret ${name}. For a folder, write ${name}/.` : `${name}: ${toError(error).message}`,
      );
    });
  return arn === name ? (found?.ARN ?? arn) : `${arn}-??????`;
}

export async function findRights(session: Session, form: FormTexts): Promise<Rights> {
  const parameter = (name: string) => arnOf(session, 'ssm', 'parameter/', name.replace(/^\//, '').replace(/\/$/, '/*'));
  const keys = wordsOf(form.key).filter((name) => !isKeyPrefix(name));
  const prefixes = wordsOf(form.key).filter(isKeyPrefix);
  return {
    keys: Object.fromEntries(await Promise.all(keys.map((name) => findKey(session, name)))),
    keyPrefixes: await Promise.all(prefixes.map((name) => findKeyPrefix(session, name))),
    createKeys: wordsOf(form['create-keys']).map((name) => keysBelow(session, name)),
    secrets: await Promise.all(wordsOf(form['read-secrets']).map((name) => findSecret(session, name, false))),
    writeSecrets: await Promise.all(wordsOf(form['write-secrets']).map((name) => findSecret(session, name, true))),
    parameterPaths: [],
    readParameters: wordsOf(form['read-parameters']).map(parameter),
    writeParameters: wordsOf(form['write-parameters']).map(parameter),
  };
}

/** Returns the policy if IAM has room for it. */
export function checkSize(policy: string): string {
  if (policy.length <= maxPolicyLength) return policy;
  throw new Error('The policy would be too large. Keep several values in one secret, or in one folder.');
}
