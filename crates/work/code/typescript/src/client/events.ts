// Publishes and reads events. The idempotency key is the id of the event, which the site stores only once.

import { checkSettings } from '../values.ts';
import { warn } from './errors.ts';
import { keyed } from './idempotency.ts';
import type { EventRecord, PublishedEvent } from './responses.ts';
import type { Transport } from './transport.ts';

const PAGE_EVENTS = 200;

interface Page {
  events: EventRecord[];
  next: number;
  warnings?: string[];
}

/** The events of the site. */
export class Events {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Publishes an event for the jobs that listen. */
  async publish(
    type: string,
    data?: unknown,
    options: { subject?: string; source?: string; key?: string } = {},
  ): Promise<PublishedEvent> {
    checkSettings(options, ['subject', 'source', 'key'], '`events.publish`');
    const { key, ...attributes } = options;
    return keyed(key, (id) =>
      this.#transport.call('POST', '/events', { event: { type, id, data, ...attributes } }, { repeatable: true }),
    );
  }

  /** The stored events, oldest first. To continue later, give the `place` of the last one as `after`. */
  async *read(type?: string | readonly string[], options: { after?: number } = {}): AsyncGenerator<EventRecord> {
    checkSettings(options, ['after'], '`events.read`');
    const reported = new Set<string>();
    for (let { after } = options; ; ) {
      const parameters = { type, after, limit: PAGE_EVENTS };
      const page = await this.#transport.call<Page>('GET', '/events', parameters);
      for (const warning of page.warnings ?? []) {
        if (!reported.has(warning)) warn(warning);
        reported.add(warning);
      }
      if (page.events.length === 0) return;
      yield* page.events;
      after = page.next;
    }
  }
}
