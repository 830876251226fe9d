import { render, type ComponentChildren, type TargetedSubmitEvent } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { ApiError } from '../data/api.js';
import { ByHand } from '../parts/by-hand.js';

/** What is wrong with a field, by its name in the form. */
export type FieldFaults = Readonly<Record<string, string>>;

export interface DialogParts {
  readonly title: string;
  readonly lead: string;
  readonly content?: ComponentChildren | ((faults: FieldFaults) => ComponentChildren);
  readonly cancel?: string;
  /** The button that sends the form; without one there is nothing to send. */
  readonly submit?: string;
  readonly look?: 'primary' | 'danger';
  /** Why the viewer may not send it; null: he may. */
  readonly whyNot?: string | null;
  /** What metactl is told for the same, as the form stands. */
  readonly line?: (form: FormData) => string;
  /** The dialog closes when it is done, and shows the message of what it throws. */
  readonly onSubmit?: (form: FormData) => unknown;
}

/** What one begins with: what is asked for, or else the buttons at the end. */
const FIRST = 'input:not([type=hidden]), select, textarea, .choice:enabled, .acts button';

/**
 * Opens a modal dialog with a form. The browser keeps the focus inside and gives it back
 * afterwards; Escape closes it.
 */
export function openDialog(parts: DialogParts): HTMLDialogElement {
  const dialog = document.createElement('dialog');
  dialog.ariaLabel = parts.title;
  dialog.addEventListener('close', () => dialog.remove());
  document.body.append(dialog);
  render(<Form {...parts} close={() => dialog.close()} />, dialog);
  dialog.showModal();
  dialog.querySelector<HTMLElement>(FIRST)?.focus();
  return dialog;
}

function Form({ close, ...parts }: DialogParts & { readonly close: () => void }) {
  const { title, lead, content, cancel = 'Cancel', submit, look = 'primary', onSubmit } = parts;
  const { whyNot = null, line } = parts;
  const element = useRef<HTMLFormElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [fault, setFault] = useState<unknown>(null);
  const [said, say] = useState('');
  const follow = (): void => say(line?.(new FormData(element.current as HTMLFormElement)) ?? '');
  useLayoutEffect(follow, []);
  const send = async (event: TargetedSubmitEvent<HTMLFormElement>): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    setBusy(true);
    try {
      await onSubmit?.(form);
      close();
    } catch (error) {
      setFault(error);
      setBusy(false);
    }
  };
  const { atFields, others } = told(fault, element.current);
  return (
    <form ref={element} onSubmit={(event) => void send(event)} onInput={follow}>
      <h2>{title}</h2>
      <p class="lead">{lead}</p>
      {typeof content === 'function' ? content(atFields) : content}
      {said !== '' && <ByHand line={said} />}
      {whyNot !== null && <p class="muted small">{whyNot}</p>}
      {others !== '' && (
        <p class="fault" role="alert">
          {others}
        </p>
      )}
      <div class="acts">
        <button type="button" class="button" disabled={isBusy} onClick={close}>
          {cancel}
        </button>
        {submit !== undefined && (
          <button type="submit" class={`button ${look}`} disabled={isBusy || whyNot !== null}>
            {submit}
          </button>
        )}
      </div>
    </form>
  );
}

/** Faults of fields that the form has stand there; everything else is said below. */
function told(fault: unknown, form: HTMLFormElement | null) {
  if (fault === null) return { atFields: {}, others: '' };
  const faults = fault instanceof ApiError ? fault.faults : [];
  const named = faults.map(({ field, reason }) => {
    const [, name = ''] = /^data\.([^.]+)/.exec(field) ?? [];
    return [form?.elements.namedItem(name) ? name : '', reason] as const;
  });
  const atFields = Object.fromEntries(named.filter(([name]) => name !== ''));
  const isAll = named.length > 0 && named.every(([name]) => name !== '');
  return { atFields, others: isAll ? 'See the fields above.' : messageOf(fault) };
}

export const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

/** One of several acts, each of which asks before it is done. */
interface Choice {
  readonly title: string;
  readonly does: string;
  readonly isPossible: boolean;
  readonly open: () => void;
}

/** Offers what can be done with something. */
export function openChoices(
  { title, lead }: Pick<DialogParts, 'title' | 'lead'>,
  whyNot: string | null,
  choices: readonly Choice[],
): void {
  const dialog = openDialog({
    title,
    lead: whyNot ?? lead,
    cancel: 'Close',
    content: (
      <div class="choices">
        {choices.map(({ title: name, does, isPossible, open }) => (
          <button
            type="button"
            class="choice"
            disabled={!isPossible || whyNot !== null}
            onClick={() => {
              dialog.close(); // Gives the focus back, which the next dialog then takes and returns.
              open();
            }}
          >
            <b>{name}…</b>
            <span class="muted small">{does}</span>
          </button>
        ))}
      </div>
    ),
  });
}

const noticeMs = 6_000;

/** Says in a corner, and to screen readers, what became of an act. */
export function notice(text: string, tone: 'ok' | 'bad' = 'ok'): void {
  const element = document.createElement('div');
  element.className = `notice ${tone}`;
  element.textContent = text;
  document.querySelector('#notices')?.append(element);
  setTimeout(() => element.remove(), noticeMs);
}

/** Says when an act was accepted; rejects when it was not. */
export async function tell(what: string, work: Promise<unknown>): Promise<void> {
  await work;
  notice(`${what} – accepted`);
}
