// These are the policies of kmsd app and kmsd team. Both sides are tested against cmd/kmsd/internal/accesscmd/testdata.

export interface Rights {
  /** The entry of keyActions, by key ARN. */
  keys: Record<string, string>;
  /** The prefixes below which it may use and create keys, such as arn:aws:kms:REGION:ACCOUNT:key/pay/*. */
  keyPrefixes?: string[];
  createKeys?: string[];
  secrets: string[];
  parameterPaths: string[];
  writeSecrets?: string[];
  readParameters?: string[];
  writeParameters?: string[];
  /** Lets a team find the keys that are shared with it. Any entry in keys does that too. */
  listsKeys?: boolean;
}

/** The tokens that may assume a team's role. */
export interface SignOn {
  issuer: string;
  audiences: string[];
  claim: string;
  groups: string[];
}

/** The tokens that may assume an application's role. */
export interface Trust {
  issuer: string;
  audience: string;
  subject: string;
  /** The required ref claim, for a subject that does not name the branch. */
  ref?: string;
}

const Version = '2012-10-17';
export const maxPolicyLength = 6144;

/**
 * The texts that releases have stored, as in policy_editions.go. The second adds otherSecretReads, and the third what
 * Terraform asks for. The console only creates policies, so it never changes a stored edition.
 */
const editions = [1, 2, 3] as const;
type Edition = (typeof editions)[number];

const fits = (policy: string) => policy.length <= maxPolicyLength;

const operations: Record<string, string> = {
  SymmetricKeys:
    'Decrypt Encrypt GenerateDataKey GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext GenerateDataKeyWithoutPlaintext ReEncryptFrom ReEncryptTo',
  AsymmetricEncryptionKeys: 'Decrypt Encrypt GetPublicKey ReEncryptFrom ReEncryptTo',
  SigningKeys: 'GetPublicKey Sign Verify',
  HMACKeys: 'GenerateMac VerifyMac',
  EncapsulationKeys: 'Decapsulate Encapsulate GetPublicKey',
  KeyAgreementKeys: 'DeriveSharedSecret GetPublicKey',
};

const kindsByUsage: Record<string, string> = {
  ENCRYPT_DECRYPT: 'AsymmetricEncryptionKeys',
  SIGN_VERIFY: 'SigningKeys',
  GENERATE_VERIFY_MAC: 'HMACKeys',
  KEY_AGREEMENT: 'KeyAgreementKeys',
  ENCAPSULATE_DECAPSULATE: 'EncapsulationKeys',
};

export function keyKind({ KeySpec, KeyUsage }: { KeySpec: string; KeyUsage: string }): string {
  return KeySpec === 'SYMMETRIC_DEFAULT' ? 'SymmetricKeys' : (kindsByUsage[KeyUsage] ?? 'KeysOfUnknownType');
}

const sortedSet = (list: string[]) => [...new Set(list)].sort();

/** A key of unknown type gets all of them, because KMS refuses the actions of other types. */
export function keyActions(kind: string): string[] {
  return sortedSet(
    `DescribeKey ${operations[kind] ?? Object.values(operations).join(' ')}`.split(' ').map((name) => `kms:${name}`),
  );
}

function allow(Sid: string, resources: string[], actions: string[]) {
  return { Sid, Effect: 'Allow', Action: actions, Resource: sortedSet(resources) };
}

const hasPrefixTag = 'aws:ResourceTag/kmsd:prefix';

function allowTagged(Sid: string, place: string, patterns: string[], actions: string[]) {
  return { ...allow(Sid, [`${place}:key/*`], actions), Condition: { StringLike: { [hasPrefixTag]: patterns } } };
}

/** Allows new keys with the default policy and a tag that matches, and their aliases. */
function allowNewKeys(place: string, patterns: string[]) {
  const StringLike = { 'aws:RequestTag/kmsd:prefix': patterns };
  const Condition = {
    Bool: { 'kms:MultiRegion': ['false'] },
    BoolIfExists: { 'kms:BypassPolicyLockoutSafetyCheck': ['false'] },
    'ForAllValues:StringEquals': { 'aws:TagKeys': ['kmsd:prefix'] },
    Null: { 'aws:ResourceAccount': ['true'] },
    StringEquals: { 'aws:RequestedRegion': place.split(':').slice(3, 4), 'kms:KeyOrigin': ['AWS_KMS'] },
    StringLike,
  };
  const noCapture = allow('NoCapture', ['arn:aws:kms:*:*:key/*'], ['kms:PutKeyPolicy', 'kms:TagResource']);
  const aliases = patterns.map((pattern) => `${place}:alias/${pattern.slice(0, -1)}?*`);
  return [
    { ...allow('NewKeys', ['*'], ['kms:CreateKey', 'kms:TagResource']), Condition },
    { ...noCapture, Effect: 'Deny', Condition: { StringLike } },
    allow('NewNames', aliases, ['kms:CreateAlias']),
    allowTagged('NameKeys', place, patterns, ['kms:CreateAlias']),
  ];
}

/** Builds the statements for the tag's patterns in each Region, and numbers their IDs. */
function inEachRegion(entries: string[], build: (place: string, patterns: string[]) => Statement[]): Statement[] {
  const parts = sortedSet(entries).map((entry) => entry.split(/:key\/(.*)/));
  return sortedSet(parts.map(([place = '']) => place)).flatMap((place, index) => {
    const patterns = parts.flatMap(([other, pattern = '']) => (other === place ? [pattern] : []));
    return build(place, patterns).map((statement) => ({ ...statement, Sid: `${statement.Sid}${index + 1}` }));
  });
}

function keyPrefixStatements({ keyPrefixes = [], createKeys = [] }: Rights): Statement[] {
  const actions = keyActions('KeysOfUnknownType');
  return [
    ...inEachRegion(keyPrefixes, (place, patterns) => [allowTagged('KeyPrefixes', place, patterns, actions)]),
    ...inEachRegion(createKeys, allowNewKeys),
  ];
}

const onSecrets = (names: string) => names.split(' ').map((name) => `secretsmanager:${name}`);
const onParameters = (names: string) => names.split(' ').map((name) => `ssm:${name}`);
const trees = (paths: string[]) => paths.flatMap((path) => [path, `${path}/*`]);
const writingKeyActions = ['kms:Decrypt', 'kms:Encrypt', 'kms:GenerateDataKey'];

/** Allows actions on values, and lets their service use their keys. */
function allowValues(Sid: string, resources: string[], actions: string[], onKey = ['kms:Decrypt']) {
  if (resources.length === 0) return [];
  const contextKey = actions[0]?.startsWith('ssm:') ? 'PARAMETER_ARN' : 'SecretARN';
  const Condition = {
    StringEquals: {
      'kms:ViaService': sortedSet(resources.map((arn) => `${arn.split(':').slice(2, 4).join('.')}.amazonaws.com`)),
    },
    StringLike: { [`kms:EncryptionContext:${contextKey}`]: sortedSet(resources) },
  };
  return [allow(Sid, resources, actions), { ...allow(`KeysOf${Sid}`, ['*'], onKey), Condition }];
}

/** These call GetSecretValue as the application, so their wildcards give it no other secret. */
const otherSecretReads = [
  allow('SecretBatches', ['*'], ['secretsmanager:BatchGetSecretValue']),
  allow(
    'SecretReferences',
    ['arn:aws:ssm:*:*:parameter/aws/reference/secretsmanager/*'],
    ['ssm:GetParameter', 'ssm:GetParameters'],
  ),
];

function valueStatements({
  secrets,
  parameterPaths,
  writeSecrets = [],
  readParameters = [],
  writeParameters = [],
}: Rights) {
  // GetParametersByPath returns everything below its resource, so a single name must not get it.
  const folders = [...readParameters, ...writeParameters].filter((arn) => arn.endsWith('/*'));
  return [
    ...allowValues('Secrets', secrets, onSecrets('DescribeSecret GetSecretValue')),
    ...allowValues('Parameters', trees(parameterPaths), onParameters('GetParameter GetParameters GetParametersByPath')),
    ...allowValues(
      'WriteSecrets',
      writeSecrets,
      onSecrets(
        'CreateSecret DescribeSecret GetSecretValue ListSecretVersionIds PutSecretValue UpdateSecret UpdateSecretVersionStage',
      ),
      writingKeyActions,
    ),
    ...allowValues('ReadParameters', readParameters, onParameters('GetParameter GetParameters')),
    ...allowValues(
      'WriteParameters',
      writeParameters,
      onParameters('GetParameter GetParameterHistory GetParameters PutParameter'),
      writingKeyActions,
    ),
    allow('ParameterTrees', trees(folders.map((arn) => arn.slice(0, -2))), ['ssm:GetParametersByPath']),
  ];
}

export function allSecrets({ secrets, writeSecrets = [] }: Rights): string[] {
  return [...secrets, ...writeSecrets];
}

export function allParameters({ parameterPaths, readParameters = [], writeParameters = [] }: Rights): string[] {
  return [...trees(parameterPaths), ...readParameters, ...writeParameters];
}

type Statement = ReturnType<typeof allow>;

/** Adds what Terraform asks for to a statement on values. Teams have these actions among the details. */
function withLookups(statement: Statement): Statement {
  const adding = (action: string) => ({ ...statement, Action: sortedSet([...statement.Action, action]) });
  if (['Secrets', 'WriteSecrets'].includes(statement.Sid)) return adding('secretsmanager:GetResourcePolicy');
  if (['Parameters', 'ReadParameters', 'WriteParameters'].includes(statement.Sid))
    return adding('ssm:ListTagsForResource');
  return statement;
}

function policyOf(rights: Rights, edition: Edition, further: Statement[]): string {
  const { keys } = rights;
  const ofKind = (kind: string) => Object.keys(keys).filter((arn) => keys[arn] === kind);
  const statements = [
    ...sortedSet(Object.values(keys)).map((kind) => allow(kind, ofKind(kind), keyActions(kind))),
    ...keyPrefixStatements(rights),
    ...further,
  ].filter(({ Resource }) => Resource.length > 0);
  // IAM requires a statement.
  if (statements.length === 0) statements.push(allow('NoRights', ['*'], ['sts:GetCallerIdentity']));
  const complete = JSON.stringify({ Version, Statement: [...statements, ...otherSecretReads] });
  const hasBatches = edition > 2 || (edition === 2 && fits(complete));
  if (allSecrets(rights).length > 0 && hasBatches) return complete;
  return JSON.stringify({ Version, Statement: statements });
}

export function appPolicy(rights: Rights, edition: Edition): string {
  const values = edition >= 3 ? valueStatements(rights).map(withLookups) : valueStatements(rights);
  const settings = allow('ParameterSettings', ['*'], ['ssm:DescribeParameters']);
  return policyOf(rights, edition, rights.writeParameters?.length ? [...values, settings] : values);
}

/** Returns the newest edition, or the second if the newest does not fit whole. */
export function newAppPolicy(rights: Rights): { policy: string; warning?: string } {
  const newest = appPolicy(rights, 3);
  if (fits(newest)) return { policy: newest };
  return {
    policy: appPolicy(rights, 2),
    warning:
      'The policy is too large for GetResourcePolicy and ListTagsForResource, which Terraform needs. Use a folder for several values.',
  };
}

/** Adds the lists and details that people need. Where the third edition fits, it equals the second. */
export function teamPolicy(rights: Rights, edition: Edition = 2): string {
  const keyLists = ['kms:ListAliases', 'kms:ListKeys'];
  const usesKeys = Object.keys(rights.keys).length > 0 || Boolean(rights.keyPrefixes?.length);
  const lists = [
    ...(usesKeys && !rights.listsKeys ? keyLists : []),
    ...(allSecrets(rights).length > 0 ? ['secretsmanager:ListSecrets'] : []),
    ...(allParameters(rights).length > 0 ? ['ssm:DescribeParameters'] : []),
  ];
  return policyOf(rights, edition, [
    ...valueStatements(rights),
    allow('SecretDetails', allSecrets(rights), onSecrets('GetResourcePolicy ListSecretVersionIds')),
    allow(
      'ParameterDetails',
      allParameters(rights),
      onParameters('GetParameterHistory GetResourcePolicies ListTagsForResource'),
    ),
    allow('FindKeys', rights.listsKeys ? ['*'] : [], keyLists),
    allow('People', ['*'], [...lists, 'sts:GetCallerIdentity']),
  ]);
}

/** Returns the policy of a new team, which lists keys if that displaces nothing. */
export function newTeamPolicy(rights: Rights): string {
  const statementSize = 100;
  return teamPolicy({ ...rights, listsKeys: teamPolicy(rights).length + statementSize <= maxPolicyLength });
}

/** IAM spells an issuer without the scheme and its default port. */
function providerOf({ issuer }: Trust | SignOn): string {
  return issuer.replace(/^https:\/\/([^/]*?)(:443)?(?=\/|$)/, '$1');
}

export function providerArn(trust: Trust | SignOn, account: string): string {
  return `arn:aws:iam::${account}:oidc-provider/${providerOf(trust)}`;
}

export function trustPolicy(trust: Trust, account: string): string {
  const StringEquals = {
    [`${providerOf(trust)}:aud`]: [trust.audience],
    [`${providerOf(trust)}:sub`]: [trust.subject],
    ...(trust.ref ? { [`${providerOf(trust)}:ref`]: [trust.ref] } : {}),
  };
  return admit(trust, account, { StringEquals });
}

/** Condition keys ignore case. */
export const isEmailClaim = (claim: string) => claim.toLowerCase() === 'email';

/** An email address counts only if the provider has verified it. */
export function teamTrustPolicy(signOn: SignOn | undefined, account: string): string {
  const nobody = { Effect: 'Deny', Principal: { AWS: '*' }, Action: ['sts:AssumeRole'] };
  if (!signOn?.groups.length) return JSON.stringify({ Version, Statement: [nobody] });
  const verified = isEmailClaim(signOn.claim) ? { [`${providerOf(signOn)}:email_verified`]: ['true'] } : {};
  return admit(signOn, account, {
    StringEquals: { [`${providerOf(signOn)}:aud`]: sortedSet(signOn.audiences), ...verified },
    // ForAllValues would admit people without any group.
    'ForAnyValue:StringEquals': { [`${providerOf(signOn)}:${signOn.claim}`]: sortedSet(signOn.groups) },
  });
}

function admit(trust: Trust | SignOn, account: string, Condition: object): string {
  const statement = {
    Effect: 'Allow',
    Principal: { Federated: providerArn(trust, account) },
    Action: ['sts:AssumeRoleWithWebIdentity'],
    Condition,
  };
  return JSON.stringify({ Version, Statement: [statement] });
}

/** Returns the rights from which a policy was generated, or undefined for any other policy. */
export function rightsOf(text: string): Rights | undefined {
  type Stored = {
    Sid?: string;
    Resource?: string | string[];
    Condition?: { StringLike?: Record<string, string | string[]> };
  };
  const document = JSON.parse(text) as { Statement: Stored | Stored[] };
  const resources = (id: string) =>
    [document.Statement].flat().flatMap(({ Sid, Resource = [] }) => (Sid === id ? Resource : []));
  const prefixes = (id: string) =>
    [document.Statement]
      .flat()
      .filter(({ Sid }) => Sid?.startsWith(id))
      .flatMap(({ Resource, Condition }) =>
        [Condition?.StringLike?.[hasPrefixTag] ?? []].flat().map((pattern) => String(Resource).slice(0, -1) + pattern),
      )
      .filter((entry) => /^arn:aws:kms:[a-z\d-]+:\d{12}:key\/([a-z\d_-]+\/)+\*$/.test(entry));
  const kinds = [...Object.keys(operations), 'KeysOfUnknownType'];
  const rights = {
    keys: Object.fromEntries(kinds.flatMap((kind) => resources(kind).map((arn) => [arn, kind]))),
    keyPrefixes: prefixes('KeyPrefixes'),
    createKeys: prefixes('NameKeys'),
    secrets: resources('Secrets'),
    parameterPaths: resources('Parameters').filter((arn) => !arn.endsWith('/*')),
    writeSecrets: resources('WriteSecrets'),
    readParameters: resources('ReadParameters'),
    writeParameters: resources('WriteParameters'),
    listsKeys: resources('FindKeys').length > 0,
  };
  const texts = editions.flatMap((edition) => [appPolicy(rights, edition), teamPolicy(rights, edition)]);
  return texts.includes(JSON.stringify(document)) ? rights : undefined;
}

export function describeRights(rights: Rights): Record<string, string[]> {
  return {
    'May use these keys': Object.keys(rights.keys),
    'May use the keys below': rights.keyPrefixes ?? [],
    'May create keys below': rights.createKeys ?? [],
    'May read these secrets': rights.secrets,
    'May read and write these secrets': rights.writeSecrets ?? [],
    'May read these parameters': [...trees(rights.parameterPaths), ...(rights.readParameters ?? [])],
    'May read and write these parameters': rights.writeParameters ?? [],
  };
}
