import * as aspen from 'aspen';

export async function order(_: unknown, flow: aspen.Workflow): Promise<number> {
  const price = await flow.step('price', () => 5, { policy: { attemptsMax: 2 }, compensate: (paid) => paid.toFixed() });
  const due = await flow.step('due', () => aspen.currentStep().key, { returns: 'instant', compensate: (at) => at.getTime() });
  const late = flow.timer(due.getTime());
  const first = await flow.select({ count: flow.signalOf('count', { returns: 'integer' }), late, plain: flow.step('s', () => 'a') });
  if (!late.done) late.cancel();
  // @ts-expect-error only the count is a number
  first.value.toFixed();
  if (first.name === 'count') return first.value;
  const total = await flow.actor<{ add(amount: number): number }>('account', 'ada').add(price);
  return total + await flow.childOf('tax', total, { returns: 'number', compensate: (tax) => tax.toFixed() });
}

export async function status(jobs: aspen.Jobs, error: unknown): Promise<string | undefined> {
  if (error instanceof aspen.StepError) return error.step;
  return (await jobs.find('order', 'order-7'))?.get('status', { returns: 'string' });
}

export async function cart(job: aspen.Job, flow: aspen.Workflow): Promise<number> {
  const items: string[] = aspen.transient(() => []);
  flow.on('add', (item: string) => items.push(item));
  const isFull: boolean = await flow.condition(() => items.length >= 3, { timeoutMs: 1000 });
  return isFull ? 0 : job.request('add', 'tea', { returns: 'integer' });
}
