import { commandLabel, isLockKind, type KindDeclaration } from '@metad/kinds';
import { useEffect, useState } from 'preact/hooks';
import { writeDeniedReason } from '../data/rights.js';
import { Button } from '../parts/parts.js';
import { loadCommandForms, applicableCommandForms, type CommandForm } from './commands-of.js';
import type { RecordBody } from './diff.js';
import { openRecordDialog } from './record-dialog.js';

interface ActsParts {
  readonly kind: KindDeclaration;
  readonly namespace: string;
  /** The record that the buttons change. If null, the buttons create a new record. */
  readonly record: RecordBody | null;
}

/**
 * Renders a button for each command that can be run on a record. If the user has no write
 * permission, renders an explanation instead.
 */
export function RecordActions({ kind, namespace, record }: ActsParts) {
  const [forms, setForms] = useState<readonly CommandForm[]>([]);
  useEffect(() => {
    let isWanted = true;
    loadCommandForms(kind).then(
      (found) => void (isWanted && setForms(found)),
      // If the list of available commands cannot be loaded, show no command buttons.
      () => undefined,
    );
    return () => void (isWanted = false);
  }, [kind]);
  // A lock that someone else releases would have a second holder before the first one notices.
  if (isLockKind(kind.kind)) return null;
  const whyNot = writeDeniedReason(namespace);
  if (whyNot !== null) return <p class="muted small">{whyNot}</p>;
  return (
    <div class="record-acts" role="group" aria-label="What can be done">
      {applicableCommandForms(kind, forms, record).map((form) => (
        <Button
          key={form.command}
          onClick={() => openRecordDialog(form, { kind, namespace, record })}
        >
          {commandLabel(form.command)}…
        </Button>
      ))}
    </div>
  );
}
