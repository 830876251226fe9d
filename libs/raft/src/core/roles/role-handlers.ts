import type { MessageKind, MessageOf } from '../message.js';
import type { RaftState } from '../state/raft-state.js';

/** Handles one message kind in one role. A handler mutates `raft` and has no other effects. */
export type MessageHandler<K extends MessageKind> = (
  raft: RaftState,
  message: MessageOf<K>,
) => void;

/** The message handlers of one role. A missing message kind is a compile error. */
export type RoleHandlers = { readonly [K in MessageKind]: MessageHandler<K> };

/** Ignores a message that is irrelevant in the current role, such as a late response. */
export const ignoreMessage = (): void => undefined;
