import type { Client } from '../api/client';
import { ApiError, isUnavailable } from '../api/errors';
import { currentTags, type Entity } from './api';

// This is the lock of cmd/kmsd/internal/accesscmd/lock.go: whoever adds a lock tag and then reads no other holds it.

const tagPrefix = 'kmsd:app-lock-';
const timeoutMs = 30_000;
/** How long another's tag is watched before it is removed. */
const expiryMs = 60_000;
const longestPollMs = 5000;

/** It must make its calls with the signal, which ends when the lock does. */
type Change = (signal: AbortSignal) => Promise<void>;

/** Keeps kmsd app, kmsd user and kmsd team from changing a user or role. */
export class Lock {
  constructor(
    private readonly client: Client,
    private readonly entity: Entity,
    private readonly report: (status: string) => void,
  ) {}

  /** Like the commands, it continues if IAM refuses the tag, because that must not prevent a revocation. */
  async hold(change: Change): Promise<void> {
    for (;;) {
      const tag = tagPrefix + crypto.randomUUID();
      try {
        const signal = await this.acquire(tag).catch((error: unknown) => this.withoutLock(error));
        if (!signal) continue;
        await change(signal);
        return;
      } finally {
        await this.untag(tag, AbortSignal.timeout(longestPollMs)).catch(() => undefined); // Otherwise it expires.
      }
    }
  }

  /** Returns undefined if a command wants the lock too. */
  private async acquire(tag: string): Promise<AbortSignal | undefined> {
    await this.awaitUnlocked();
    const signal = AbortSignal.timeout(timeoutMs);
    await this.untag(tag, signal); // Someone who may tag but not untag would leave the lock behind.
    await this.call('Tag', { Tags: [{ Key: tag, Value: '' }] }, signal);
    const tags = await this.tags(signal);
    return tags.length === 1 && tags[0] === tag ? signal : undefined;
  }

  private withoutLock(error: unknown): AbortSignal {
    if (!(error instanceof ApiError) || isUnavailable(error) || error.code === 'NoSuchEntity') throw error;
    this.report(`Continuing without the lock, so run no command for ${this.entity.name} meanwhile: ${error.message}`);
    return AbortSignal.timeout(timeoutMs);
  }

  private async awaitUnlocked(): Promise<void> {
    const firstSeen = new Map<string, number>();
    for (let pauseMs = 200; ; pauseMs = Math.min(2 * pauseMs, longestPollMs)) {
      const tags = await this.tags();
      if (tags.length === 0) return;
      for (const tag of tags) {
        const since = firstSeen.get(tag) ?? performance.now();
        firstSeen.set(tag, since);
        if (performance.now() - since >= expiryMs) await this.untag(tag);
      }
      this.report(`Waiting for a command that changes ${this.entity.name}. If that was killed, this takes a minute.`);
      await new Promise((resolve) => setTimeout(resolve, pauseMs * (0.5 + Math.random() / 2)));
    }
  }

  private async tags(signal?: AbortSignal): Promise<string[]> {
    const tags = await currentTags(this.client, this.entity, signal);
    return [...tags.keys()].filter((key) => key.startsWith(tagPrefix));
  }

  private untag(tag: string, signal?: AbortSignal) {
    return this.call('Untag', { TagKeys: [tag] }, signal);
  }

  /** Nobody else sets the same tag, so a repeat undoes nothing. */
  private call(verb: string, input: object, signal?: AbortSignal) {
    const { kind, name } = this.entity;
    return this.client.query('iam', verb + kind, { ...input, [`${kind}Name`]: name }, { signal, repeatable: true });
  }
}
