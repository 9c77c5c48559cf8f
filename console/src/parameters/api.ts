import type { Client } from '../api/client';
import { ApiError } from '../api/errors';
import { href } from '../shell/router';
import { readAll } from '../values/api';
import { loadSubject, type Subject } from '../values/subject';

/** An entry of DescribeParameters, the only call that describes a parameter without returning its value. */
export interface ParameterMetadata {
  ARN: string;
  Name: string;
  Type: string;
  KeyId?: string;
  Description?: string;
  Version: number;
  Tier: string;
  DataType: string;
  AllowedPattern?: string;
  LastModifiedDate: number;
  LastModifiedUser: string;
  Policies?: { PolicyType: string; PolicyText: string }[];
}

export type Parameter = Subject<ParameterMetadata>;

export const defaultKey = 'alias/aws/ssm';
export const maxDescriptionLength = 1024;
export const parametersCrumb = () => ({ text: 'Parameters', href: href('/parameters') });

export function maxValueBytes(tier: string): number {
  return tier === 'Advanced' ? 8192 : 4096;
}

/** A name means the same parameter with and without its first slash, and its ARN has none. */
function withoutSlash(name: string): string {
  return name.replace(/^\//, '');
}

export function parameterHref(name: string): string {
  return href(`/parameters/${encodeURIComponent(withoutSlash(name))}`);
}

/** Returns the name by which to call the API. Within a hierarchy it begins with a slash. */
export function fullName(name: string): string {
  return name.includes('/') ? `/${withoutSlash(name)}` : name;
}

export function nameOf({ arn, metadata }: Parameter): string {
  return metadata?.Name ?? fullName(arn.slice(arn.indexOf('/') + 1));
}

/** Returns the paths above a parameter, such as /shop and /shop/db. */
export function pathsOf(name: string): string[] {
  const levels = withoutSlash(name).split('/').slice(0, -1);
  return levels.map((_, index) => `/${levels.slice(0, index + 1).join('/')}`);
}

export function parameterCall(operation: string, input: object) {
  return { service: 'ssm', operation, input } as const;
}

export function describeCall(filters: { Key: string; Option: string; Values: string[] }[]) {
  const input = { ParameterFilters: filters.length > 0 ? filters : undefined };
  return { ...parameterCall('DescribeParameters', input), member: 'Parameters' };
}

const operations = [
  'GetParameter',
  'GetParameterHistory',
  'PutParameter',
  'ListTagsForResource',
  'GetResourcePolicies',
  'PutResourcePolicy',
  'DeleteResourcePolicy',
  'AddTagsToResource',
  'RemoveTagsFromResource',
  'DeleteParameter',
];

export async function describeParameter(client: Client, name: string, signal?: AbortSignal) {
  const call = describeCall([{ Key: 'Name', Option: 'Equals', Values: [fullName(name)] }]);
  const [found] = await readAll<ParameterMetadata>(client, call, signal);
  if (!found) throw new ApiError('ParameterNotFound', 'There is no such parameter.', 400);
  return found;
}

/** Identifies a version. Its number alone does not, because a parameter that is created again starts with 1. */
export function revisionOf({ Version, LastModifiedDate }: ParameterMetadata): string {
  return `${Version} ${LastModifiedDate}`;
}

export function readCall(name: string, version?: number) {
  return parameterCall('GetParameter', { Name: version ? `${name}:${version}` : name, WithDecryption: true });
}

export function loadParameter(client: Client, account: string, name: string, signal: AbortSignal): Promise<Parameter> {
  const arn = `arn:aws:ssm:${client.region}:${account}:parameter/${withoutSlash(name)}`;
  const describe = () => describeParameter(client, name, signal);
  return loadSubject(client, { arn, describe, actions: operations.map((operation) => `ssm:${operation}`) }, signal);
}
