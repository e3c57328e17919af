// Takes the requests of the service. Each answer has the time, in seconds, at which the request
// before it has arrived.

import { createServer } from "node:http";

let arrival = 0;
const server = createServer((_, response) => {
  response.end(String(arrival));
  arrival = (performance.timeOrigin + performance.now()) / 1000;
});
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
