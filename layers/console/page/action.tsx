// Changes: each asks first, and none is offered in the read-only mode.
import type { ComponentChildren as Children } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ApiError } from './api';
import { visible } from './format';
import { Failure, Form } from './parts';
import { refresh } from './query';
import type { Session } from './replies';
import { Store } from './store';

export const session = new Store<Session>({ node: '', store: '', read_only: true, can_sign: false });

export type Question = {
  label: string;
  question: string;
  effect: string;
  danger?: boolean;
  fields?: Children;
  // Returns what to tell the user.
  run: (fields: Record<string, string>) => Promise<string>;
};

// The dialog is outside the views, so it keeps its target while a list changes behind it.
const asked = new Store<Question | null>(null);
const toast = new Store('');
export const confirm = (question: Question): void => asked.set(question);

export function Action(question: Question) {
  return session.use().read_only ? null : <button onClick={() => confirm(question)}>{question.label}</button>;
}

function Dialog({ label, question, effect, danger, fields, run }: Question) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [state, setState] = useState<{ busy?: boolean; error?: ApiError }>({});
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const submit = async (given: Record<string, string>): Promise<void> => {
    if (state.busy) return;
    setState({ busy: true });
    try {
      toast.set(await run(given));
      dialog.current?.close();
    } catch (error) {
      setState({ error: error as ApiError });
    }
    refresh();
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="question"
      onClose={() => asked.set(null)}
      onCancel={(event) => state.busy && event.preventDefault()}
    >
      <Form submit={submit}>
        <h2 id="question">{visible(question)}</h2>
        <p>{visible(effect)}</p>
        {fields}
        {state.error && <Failure error={state.error} />}
        {state.error?.maybeApplied && <p>It may have taken effect. Check before you try again.</p>}
        <footer class="row">
          <button type="button" disabled={state.busy} onClick={() => dialog.current!.close()}>Back</button>
          <button class={danger ? 'danger' : 'primary'} aria-disabled={state.busy}>{state.busy ? 'Working…' : label}</button>
        </footer>
      </Form>
    </dialog>
  );
}

export function Overlays() {
  const question = asked.use();
  const message = toast.use();
  useLayoutEffect(() => {
    const timer = message ? setTimeout(() => toast.set(''), 6000) : 0;
    return () => clearTimeout(timer);
  }, [message]);
  return (
    <>
      {question && <Dialog {...question} />}
      <div role="status">{message && <div class="toast">{visible(message)}</div>}</div>
    </>
  );
}
