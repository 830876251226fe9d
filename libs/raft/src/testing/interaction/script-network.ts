import type { Message } from '../../core/index.js';
import type { NodeName } from '@metad/foundation';

/** Selects Raft messages by sender, recipient and kind. A null field matches any value. */
export interface MessageFilter {
  readonly from: NodeName | null;
  readonly to: NodeName | null;
  readonly kind: string | null;
}

export const matchesMessageFilter = (rule: MessageFilter, message: Message): boolean =>
  (rule.from === null || rule.from === message.from) &&
  (rule.to === null || rule.to === message.to) &&
  (rule.kind === null || rule.kind === message.kind);

/**
 * The simulated network of a Raft test script. It is a single message queue, with filters that drop
 * or hold back messages.
 */
export class ScriptNetwork {
  queue: Message[] = [];
  private losing: MessageFilter[] = [];
  private keeping: MessageFilter[] = [];

  lose(rule: MessageFilter): void {
    this.losing.push(rule);
  }

  keep(rule: MessageFilter): void {
    this.keeping.push(rule);
  }

  /**
   * Removes all message filters. Messages that a filter was holding back are delivered by the next
   * `settle` command.
   */
  heal(): void {
    this.losing = [];
    this.keeping = [];
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (!this.losing.some((rule) => matchesMessageFilter(rule, message)))
        this.queue.push(message);
    }
  }

  /**
   * Removes and returns, in order, all queued messages except those that a filter is holding back.
   */
  takeFree(): readonly Message[] {
    const free = this.queue.filter((message) => !this.isKept(message));
    this.queue = this.queue.filter((message) => this.isKept(message));
    return free;
  }

  /**
   * Removes and returns the queued messages that match `rule`, even if a filter is holding them
   * back.
   */
  take(rule: MessageFilter): readonly Message[] {
    const taken = this.queue.filter((message) => matchesMessageFilter(rule, message));
    this.queue = this.queue.filter((message) => !matchesMessageFilter(rule, message));
    return taken;
  }

  private isKept(message: Message): boolean {
    return this.keeping.some((rule) => matchesMessageFilter(rule, message));
  }
}
