/**
 * Runs one Node.js client for the `interfaces` and `clients` suites. It takes a `ClientSpec` as JSON in its first
 * argument. Each message from its parent is the record count of a round, and the reply is a `RoundResult`.
 */
import { on } from 'node:events'
import { type ClientSpec, type RoundResult } from './client-process.ts'
import { type ClientAdapter, openClient, type Outgoing } from './clients.ts'
import { orderOf } from './orders.ts'

const spec = JSON.parse(process.argv[2] ?? '') as ClientSpec
const { format, shape = 'small', work, callRecordCount, pendingCallCount } = spec
const bytes = Buffer.alloc(1024, 65)

/** The records of a few calls, which are sent again and again. Holding a whole round would slow the collector. */
const calls = Array.from({ length: 5 }, (_, call) =>
  Array.from({ length: callRecordCount }, (_, at): Outgoing => {
    if (format === 'bytes') return { value: bytes }
    const value = orderOf(call * callRecordCount + at, shape)
    return { key: value.customer, value }
  }),
)

async function write(adapter: ClientAdapter, recordCount: number): Promise<void> {
  let leftCount = Math.ceil(recordCount / callRecordCount)
  const caller = async (): Promise<void> => {
    while (leftCount > 0) {
      leftCount -= 1
      const records = calls[leftCount % calls.length] ?? []
      await (work === 'send' ? adapter.send(records) : adapter.sendMany(records))
    }
  }
  await Promise.all(Array.from({ length: pendingCallCount }, caller))
  await adapter.flush?.()
}

async function round(adapter: ClientAdapter, recordCount: number): Promise<RoundResult> {
  const cpuBefore = process.cpuUsage()
  let startedAtMs = performance.now()
  let endedAtMs: number | undefined
  let count = 0
  if (work === 'send' || work === 'send-many') await write(adapter, recordCount)
  else {
    await adapter.read(`bench-${crypto.randomUUID()}`, (readCount) => {
      if (count === 0) startedAtMs = performance.now()
      count += readCount
      if (count >= recordCount) endedAtMs ??= performance.now()
      return count >= recordCount
    })
    if (count < recordCount) throw new Error(`read only ${count} of ${recordCount} records`)
  }
  const { user, system } = process.cpuUsage(cpuBefore)
  const seconds = ((endedAtMs ?? performance.now()) - startedAtMs) / 1000
  return { recordsPerSecond: recordCount / seconds, cpuMicros: (user + system) / recordCount }
}

// Open connections would keep the process alive. An exit, unlike the signal's default, also writes a CPU profile.
for (const event of ['SIGTERM', 'disconnect']) process.on(event, () => process.exit())
const messages = on(process, 'message')
const adapter = await openClient[spec.client](spec)
for await (const [recordCount] of messages)
  process.send?.(await round(adapter, Number(recordCount)))
