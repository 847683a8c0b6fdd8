/**
 * The load generator, which runs the SDK in a separate process. It takes a `LoadSpec` as JSON in its first argument,
 * prints a `LoadResult` as JSON and exits.
 */
import { Client } from '../../../src/app/sdk/index.ts'
import { chunks } from './chunks.ts'
import { connect } from './connect.ts'
import { consume } from './consume.ts'
import { endToEnd } from './end-to-end.ts'
import { produce } from './produce.ts'
import { queue } from './queue.ts'
import { rate } from './rate.ts'
import { type LoadResult, type LoadSpec } from './spec.ts'

async function run(client: Client, spec: LoadSpec): Promise<LoadResult> {
  const { work } = spec
  switch (work.type) {
    case 'produce':
      return produce(client, spec, work)
    case 'rate':
      return rate(client, spec, work)
    case 'consume':
      return consume(client, spec, work)
    case 'chunks':
      return chunks(client, spec, work)
    case 'queue':
      return queue(spec, work)
    case 'connect':
      return connect(spec, work)
    case 'end-to-end':
      return endToEnd(client, spec, work)
  }
}

const spec = JSON.parse(process.argv[2] ?? '') as LoadSpec
const { bootstrap, ca } = spec
await using client = new Client({
  bootstrap,
  clientId: 'bench',
  ...(ca !== undefined && { tls: { ca } }),
})
process.stdout.write(`${JSON.stringify(await run(client, spec))}\n`)
