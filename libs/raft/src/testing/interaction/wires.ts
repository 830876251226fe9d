import type { Message } from '../../core/index.js';
import type { NodeName } from '@metad/foundation';

/** Selects Raft messages by sender, recipient and kind. A null field matches any value. */
export interface WireRule {
  readonly from: NodeName | null;
  readonly to: NodeName | null;
  readonly kind: string | null;
}

export const applies = (rule: WireRule, message: Message): boolean =>
  (rule.from === null || rule.from === message.from) &&
  (rule.to === null || rule.to === message.to) &&
  (rule.kind === null || rule.kind === message.kind);

/**
 * The network of an interaction script: one message queue, with filters that drop or hold messages.
 */
export class Wires {
  queue: Message[] = [];
  private losing: WireRule[] = [];
  private keeping: WireRule[] = [];

  lose(rule: WireRule): void {
    this.losing.push(rule);
  }

  keep(rule: WireRule): void {
    this.keeping.push(rule);
  }

  /** Removes all message filters. The next `settle` delivers the messages that were held. */
  heal(): void {
    this.losing = [];
    this.keeping = [];
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (!this.losing.some((rule) => applies(rule, message))) this.queue.push(message);
    }
  }

  /** Removes and returns, in order, all queued messages that no filter holds. */
  takeFree(): readonly Message[] {
    const free = this.queue.filter((message) => !this.isKept(message));
    this.queue = this.queue.filter((message) => this.isKept(message));
    return free;
  }

  /** Removes and returns the queued messages that match `rule`, including held ones. */
  take(rule: WireRule): readonly Message[] {
    const taken = this.queue.filter((message) => applies(rule, message));
    this.queue = this.queue.filter((message) => !applies(rule, message));
    return taken;
  }

  private isKept(message: Message): boolean {
    return this.keeping.some((rule) => applies(rule, message));
  }
}
