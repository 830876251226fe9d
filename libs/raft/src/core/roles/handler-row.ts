import type { MessageKind, MessageOf } from '../message.js';
import type { RaftState } from '../state/raft-state.js';

/** Handles one message kind in one role. A handler mutates `raft` and has no other effects. */
export type Handler<K extends MessageKind> = (raft: RaftState, message: MessageOf<K>) => void;

/** The message handlers of one role. A missing message kind is a compile error. */
export type HandlerRow = { readonly [K in MessageKind]: Handler<K> };

/** Ignores a message that is irrelevant in the current role, such as a late response. */
export const ignore = (): void => undefined;
