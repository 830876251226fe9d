import type { Subjects } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { ProgramKinds } from '@metad/kinds/custom';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Configuration } from '../config/configuration.js';
import type { Logger } from './logger.js';
import { token } from './made-from.js';
import type { Tracing } from '../telemetry/tracing/tracing.js';

export const CONFIGURATION = token<Configuration>('Configuration');
export const LOGGER = token<Logger>('Logger');
export const CLOCK = token<Clock>('Clock');
export const CONNECTION = token<NatsConnection>('NatsConnection');
export const SUBJECTS = token<Subjects>('Subjects');
/** What this program knows before anybody has applied a kind. */
export const PROGRAM_KINDS = token<ProgramKinds>('ProgramKinds');
/** Null where it is off. */
export const TRACING = token<Tracing | null>('Tracing');
