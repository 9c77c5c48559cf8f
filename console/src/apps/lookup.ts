import { hasCode, isDenied, toError } from '../api/errors';
import type { WantedRight } from '../api/admin.gen';
import type { KeyMetadata } from '../keys/api';
import { keyReference } from '../keys/links';
import type { Session } from '../session/context';
import { keyPrefix, rightsFields, wordsOf, type FormTexts, type RightsField } from './fields';

function arnOf({ region, identity }: Session, service: string, prefix: string, name: string): string {
  return name.startsWith('arn:') ? name : `arn:aws:${service}:${region}:${identity.account}:${prefix}${name}`;
}

type Found = Omit<WantedRight, 'kind'>;

async function findKey(session: Session, name: string): Promise<Found> {
  const KeyId = keyReference(name);
  try {
    const { KeyMetadata: key } = await session.client.kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId });
    return { arn: key.Arn, keySpec: key.KeySpec, keyUsage: key.KeyUsage };
  } catch (error) {
    const arn = arnOf(session, 'kms', 'key/', KeyId);
    if (!isDenied(error)) throw error;
    if (/^arn:aws:kms:[a-z\d-]+:\d{12}:key\/[\w-]+$/.test(arn)) return { arn };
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

async function find(session: Session, { names, creates = false }: RightsField, name: string): Promise<Found> {
  switch (names) {
    case 'keys':
      return isKeyPrefix(name) ? { arn: await findKeyPrefix(session, name) } : findKey(session, name);
    case 'key prefixes':
      return { arn: keysBelow(session, name) };
    case 'secrets':
      return { arn: await findSecret(session, name, creates) };
    case 'parameters':
      return { arn: arnOf(session, 'ssm', 'parameter/', name.replace(/^\//, '').replace(/\/$/, '/*')) };
  }
}

export function findRights(session: Session, form: FormTexts): Promise<WantedRight[]> {
  return Promise.all(
    rightsFields.flatMap((field) =>
      wordsOf(form[field.flag]).map(async (name) => ({ kind: field.flag, ...(await find(session, field, name)) })),
    ),
  );
}
