// Sends the confirmations. A line on standard output stands in for the mail.
import * as aspen from 'aspen';

export const app = new aspen.App({ defaults: '0.5' });

// The queue group gives each confirmation to one mailer. If that one crashes, another gets it as redelivered.
app.subscriber('confirmed/event/*', ({ channel, data, kind }) => {
  const { order, seats, number } = JSON.parse(data.toString());
  const event = channel.split('/').at(-1);
  const note = kind === 'redelivered' ? ' (you may have this already)' : '';
  console.log(`${event}: order ${order} is sale ${number}, seats ${seats.join(' ')}${note}`);
}, { group: 'mailers', queueMessages: 16 });  // a short queue, so that few wait behind a slow mailer
