// A workflow reads a getter of the instance that its step has returned.
// 0.3: id 7, label TypeError
// 0.4: TypeError
// none: id 7, label undefined
// warns: ASPEN_DEFAULTS=0.3
'use strict';

class Row {
  id = 7;
  get label() {
    return 'row';
  }
}

function labelOf(row) {
  try {
    return row.label;
  } catch (error) {
    return error.name;
  }
}

require('aspen').open('data').then(async (node) => {
  await node.jobs.workflow('load', (_, flow) => flow.step('load', () => new Row())
    .then((row) => `id ${row.id}, label ${labelOf(row)}`, (error) => error.name), { strict: true });
  console.log(await (await node.jobs.submit('load')).result());
  await node.close();
});
