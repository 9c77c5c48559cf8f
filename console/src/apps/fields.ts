import { kmsdCli } from '../ui/cli';
import { keys, parameters, secrets, type Source } from './suggestions';

/** The texts of a form, by the flags of its kmsd command. */
export type FormTexts = Record<string, string | undefined>;

export interface Field {
  flag: string;
  label: string;
  hint: string;
  /** None admits a wildcard or a policy variable. */
  pattern: RegExp;
  /** Makes it a list of names with suggestions. */
  source?: Source;
  /** Makes it a list with one value on each line. */
  lines?: boolean;
}

export function nameField(maxLength = 64): Field {
  return {
    flag: 'name',
    label: 'Name',
    hint: `Up to ${maxLength} letters, digits and _ + = , . @ -`,
    pattern: new RegExp(`^(?!-)[\\w+=,.@-]{1,${maxLength}}$`),
  };
}

/** The field for a kind of right. Its flag names the kind to the node. */
export interface RightsField extends Field {
  names: 'keys' | 'key prefixes' | 'secrets' | 'parameters';
  /** Is set if the right allows creating what it names. */
  creates?: boolean;
}

const secretList = {
  names: 'secrets',
  source: secrets,
  pattern: /^(arn:aws:secretsmanager:[a-z\d-]+:\d{12}:secret:)?[\w/+=.@!-]+$/,
} as const;
const parameterList = {
  names: 'parameters',
  source: parameters,
  pattern: /^(arn:aws:ssm:[a-z\d-]+:\d{12}:parameter\/|\/?)[\w.-]+(\/[\w.-]+)*\/?$/,
} as const;
/** What ownership.Check accepts, except what looks like an alias. */
export const keyPrefix = /^(?!aws\/|alias\/|.{65})([a-z\d_-]+\/)+$/;
const onePrefix = { names: 'key prefixes', pattern: new RegExp(`^$|${keyPrefix.source}`) } as const;
const writing = 'Includes reading and creating them, but not deleting.';

export const rightsFields: RightsField[] = [
  {
    flag: 'key',
    names: 'keys',
    label: 'Keys to use',
    hint: 'Aliases, IDs, ARNs, or prefixes with a final slash.',
    pattern: /^[\w:/-]+$/,
    source: keys,
  },
  {
    ...onePrefix,
    flag: 'create-keys',
    label: 'Keys to create',
    hint: 'A prefix, such as pay/tenants/. This includes turning on their yearly rotation, but not using them.',
  },
  {
    ...onePrefix,
    flag: 'delete-keys',
    label: 'Keys to delete',
    hint: 'A prefix. Scheduling the deletion of a key stops it at once.',
  },
  {
    ...secretList,
    flag: 'read-secrets',
    label: 'Secrets to read',
    hint: 'Names, or folders with a final slash, such as shared/.',
  },
  { ...secretList, flag: 'write-secrets', label: 'Secrets to write', hint: writing, creates: true },
  {
    ...parameterList,
    flag: 'read-parameters',
    label: 'Parameters to read',
    hint: 'Names, or folders with a final slash, such as /shop/.',
  },
  { ...parameterList, flag: 'write-parameters', label: 'Parameters to write', hint: writing },
];

export function wordsOf(text = ''): string[] {
  return text.split(/\s+/).filter(Boolean);
}

export function linesOf(text = ''): string[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter(Boolean);
}

function valuesOf({ source, lines }: Field, text = ''): string[] {
  if (source) return wordsOf(text);
  return lines ? linesOf(text) : [text.trim()];
}

/** Returns the fields with their values. */
export function filled(fields: Field[], form: FormTexts) {
  return fields.map((field) => {
    const values = valuesOf(field, form[field.flag]);
    return { ...field, values, valid: values.every((value) => field.pattern.test(value)) };
  });
}

export function fieldError(fields: Field[], form: FormTexts): string | undefined {
  const invalid = filled(fields, form).find(({ valid }) => !valid);
  return invalid && `Check the field “${invalid.label}”.`;
}

export function rightsError(form: FormTexts): string | undefined {
  return rightsFields.some(({ flag }) => form[flag]?.trim()) ? undefined : 'Choose a key, a secret or a parameter.';
}

export function createCommand(group: string, fields: Field[], form: FormTexts, otherFlags: object): string {
  const { name: [name = 'NAME'] = [], ...flags } = Object.fromEntries(
    filled(fields, form).map(({ flag, values }) => [flag, values.filter(Boolean)]),
  );
  return kmsdCli([group, 'create', name], { ...flags, ...otherFlags });
}
