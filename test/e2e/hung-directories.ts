/**
 * Run by `degraded-broker.test.ts` with a directory of FIFOs. Opening a FIFO without a writer keeps a thread of the pool,
 * as a call on a hung disk does. Prints `done` once another directory, DNS and password hashing have all worked.
 */
import { pbkdf2 } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { promisify } from 'node:util'
import { systemFileStore } from '../../src/host/system/files/system-file-store.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { DirectoryIo } from '../../src/node/io/directory-io.ts'
import { scheduledPorts } from '../../src/node/io/scheduled-ports.ts'
import { writeAt } from '../../src/ports/file-store.ts'
import { type Ports } from '../../src/ports/ports.ts'

const [healthy = '', ...hung] = process.argv.slice(2)
const system = systemFileStore()
const io = new DirectoryIo(
  { clock: systemClock(), telemetry: { log: () => undefined } },
  [healthy, ...hung],
  system.threadCount,
)
const { files } = scheduledPorts({ files: system } as Ports, io)
const blocked = hung.flatMap((path) =>
  Array.from({ length: 40 }, async () => files.open(`${path}/fifo`, { mode: 'read' })),
)
const writes = Array.from({ length: 20 }, async (_, index) => {
  const file = await files.open(`${healthy}/${index}`, { mode: 'create', durable: true })
  await writeAt(file, 0, [new Uint8Array(10)])
  await file.close()
})
await Promise.all([
  ...writes,
  lookup('localhost'),
  promisify(pbkdf2)('password', 'salt', 4096, 32, 'sha256'),
])
process.stdout.write('done')
await Promise.all(blocked)
