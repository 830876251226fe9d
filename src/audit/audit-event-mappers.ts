import type { AdminOperationRecord } from '../admin/admin-router.js';
import type { CommandRejection } from '../command/command-rejection-emitter.js';
import type { AccessDenial } from '../http/access/http-authenticator.js';
import type { AuditEvent } from './audit-event.js';

type NewAuditEvent = Omit<AuditEvent, 'at'>;

const textOr = (value: unknown): string | null => (typeof value === 'string' ? value : null);

export function adminOperationToAuditEvent({
  noun,
  verb,
  via,
  actor,
  provedBy,
  body,
  outcome,
  reason,
}: AdminOperationRecord): NewAuditEvent {
  return {
    kind: 'administration',
    via,
    actor,
    provedBy,
    action: `${noun}.${verb}`,
    namespace: null,
    commandId: null,
    outcome,
    details: { body, ...(reason !== undefined && { reason }) },
  };
}

/**
 * Builds the audit event for a rejected command. The command's payload is left out, because it may
 * have been rejected for containing data that must not be stored.
 */
export function commandRejectionToAuditEvent(rejection: CommandRejection): NewAuditEvent {
  const { namespace, command, body, error, via, provedBy } = rejection;
  const meta = (body?.['meta'] ?? {}) as Readonly<Record<string, unknown>>;
  const { reason, correlationId } = meta;
  return {
    kind: 'command',
    via,
    actor: textOr(meta['actor']),
    provedBy,
    action: command,
    namespace,
    commandId: textOr(body?.['commandId']),
    outcome: error.code,
    details: {
      message: error.message,
      ...(textOr(reason) !== null && { reason }),
      ...(textOr(correlationId) !== null && { correlationId }),
      ...(body?.['dryRun'] === true && { dryRun: true }),
    },
  };
}

export function deniedAccessToAuditEvent({
  name,
  address,
  method,
  path,
  code,
  reason,
}: AccessDenial): NewAuditEvent {
  return {
    kind: 'access',
    via: 'http',
    actor: null,
    provedBy: name,
    action: `${method} ${path}`,
    namespace: null,
    commandId: null,
    outcome: code,
    details: { address, reason },
  };
}
