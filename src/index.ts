export { serve } from './serve.js';
export type { ServeOptions } from './serve.js';
export type { CommandContext } from './command/guarded-commands.module.js';
export { defineKind, defineProjection, defineRules } from '@metad/kinds/custom';
export type { CommandOf, EventOf, KindRules, OwnKind, RecordOf } from '@metad/kinds/custom';
export type { OwnProjection, SeenRecord } from '@metad/kinds/custom';
export { accept, reject, rejection, renew } from '@metad/eventsourcing';
export type { DecideContext, Decision, RecordState, Rejection } from '@metad/eventsourcing';
