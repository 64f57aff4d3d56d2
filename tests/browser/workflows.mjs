// The workflows that the browser tests run.

/** A definition in the namespace `shop`. `tasks` maps names to tasks. */
export function workflow(name, tasks, { document, ...more } = {}) {
  return { document: { dsl: '1.0.3', namespace: 'shop', name, version: '1.0.0', ...document }, ...more, do: list(tasks) };
}

export const list = tasks => Object.entries(tasks).map(([name, task]) => ({ [name]: task }));
export const shell = (command, ...values) => ({ run: { shell: { command, arguments: values } } });
export const raise = (title, detail) => ({ raise: { error: { type: 'https://shop.example/errors/stock', status: 409, title, detail } } });
export const child = name => ({ run: { workflow: { namespace: 'shop', name, version: 'latest' } } });

export const greet = workflow('greet', { greet: { set: { greeting: '${ "Hello, \\(.name // "guest")!" }' } } }, {
  input: { schema: { document: { type: 'object', properties: { name: { type: 'string', title: 'Name' } } } } },
});

export const payment = workflow('payment', {
  ask: {
    call: 'approval',
    with: {
      title: 'Pay 900 EUR?',
      form: {
        type: 'object',
        properties: { account: { title: 'Account', enum: ['travel', 'tools'] }, comment: { title: 'Comment', type: 'string' } },
        required: ['account'],
      },
    },
  },
  pay: { set: { account: '${ .account }', comment: '${ .comment }' } },
});

/** Adds a line to the file `exports` in the folder `$input.folder`, and then fails unless the folder has the file `online`. */
export const nightly = workflow('nightly-invoices', {
  exportInvoices: shell('echo 12 invoices | tee -a "$1/exports"', '${ $workflow.input.folder }'),
  upload: shell('test -e "$1/online" || { echo "the archive is offline" >&2; exit 3; }', '${ $workflow.input.folder }'),
  report: { set: { uploaded: 12 } },
});

export const soldOut = workflow('reserve', { lookUp: { set: { article: 'lantern' } }, reserve: raise('Out of stock', 'No lantern is left.') });
export const order = workflow('order', { reserveStock: child('reserve') });
