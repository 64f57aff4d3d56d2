// A service on loopback that records what jobs send to it.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

/** Responds to each request with `reply`. Returns its `url`, and the JSON `bodies` that it has received. */
export async function recordingService(reply) {
  const bodies = [];
  const server = createServer(async (request, response) => {
    bodies.push(await json(request));
    response.setHeader('Content-Type', 'application/json');
    response.end(JSON.stringify(reply));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, bodies };
}
