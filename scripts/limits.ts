/**
 * `npm run limits`: sends the largest request for each list of each protocol to a node with a 256 MB heap. The exit status is 1 when
 * a request gets no response or the node stops responding to `/livez`.
 *
 *   npm run limits -- [--filter REGEX] [--connections 1]
 */
import { parseArgs } from 'node:util'
import { sweep } from '../test/limits/sweep.ts'
import { setup } from '../test/processes/bundled.ts'

const { values } = parseArgs({
  options: {
    filter: { type: 'string', default: '' },
    connections: { type: 'string', default: '1' },
  },
})
if (!/^[1-9]\d{0,2}$/.test(values.connections)) {
  console.error(
    `limits: --connections takes an integer from 1 to 999, not '${values.connections}'.`,
  )
  process.exit(2)
}

// The client's sockets and timers do not keep the process alive.
const keepAlive = setInterval(() => undefined, 60_000)
await setup()
const options = { filter: new RegExp(values.filter), connectionCount: Number(values.connections) }
const failed = await sweep(options, console.log)
clearInterval(keepAlive)
console.log(
  failed.length === 0 ? 'limits: all cases passed' : `limits: failed: ${failed.join(', ')}`,
)
process.exitCode = failed.length === 0 ? 0 : 1
