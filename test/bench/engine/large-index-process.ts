/**
 * The process of the `terabyte` suite: `build|measure DIRECTORY GIGABYTES`. Every shared file has one extent of each log.
 * The files are sparse, apart from the extents that evacuation has to copy. Each output line is a result row.
 */
import { closeSync, existsSync, ftruncateSync, openSync, writeSync } from 'node:fs'
import { storagePorts } from '../../../src/app/server/storage-ports.ts'
import { assert } from '../../../src/base/assert.ts'
import { clusterId, nodeId, offset } from '../../../src/base/id.ts'
import { type KeyValueEntry } from '../../../src/ports/key-value-store.ts'
import {
  segmentFileName,
  segmentHeaderBytes,
} from '../../../src/log/storage/files/segment-files.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { runOf } from '../../../src/log/storage/log/run.ts'
import { extentRow } from '../../../src/log/storage/table/extent.ts'
import { idKey, rangeOfKind } from '../../../src/log/storage/table/keys.ts'
import { LogTable, put, remove } from '../../../src/log/storage/table/log-table.ts'
import { logRow, newLogRow, sharedRow, contentsRow } from '../../../src/log/storage/table/rows.ts'
import {
  createBatch,
  partition,
  smallStorage,
  topicOf,
} from '../../sim/scenarios/storage/storage-fixture.ts'
import { until } from '../../chaos/until.ts'
import { anonymousMiB } from '../proc.ts'

const [step, path = '', gigabytes] = process.argv.slice(2)
const ports = storagePorts()
const owner = { path, clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
const logIds = Array.from({ length: 256 }, (_, index) => index + 1)
const batchAt = (base: number): Uint8Array => createBatch({ base, tag: 'x', bytes: 256 * 1024 })
const sample = runOf([batchAt(0)])
const fileBytes = logIds.length * sample.length
const fileCount = Math.ceil((Number(gigabytes) * 1e9) / fileBytes)
/** Retention deletes this many files' extents, except those of the first log, which are then evacuated. */
const extentsPerSegment = Math.ceil(fileCount / 64)
/** Above the IDs that the directory allocates. */
const firstId = 1_000_000
const pathOf = (index: number): string => `${path}/segments/${segmentFileName(firstId + index)}`
const settings = {
  ...smallStorage,
  sharedFileBytes: fileBytes,
  journalBytes: 1024 * 1024,
  openFilesMax: 256,
}

async function build(): Promise<void> {
  await LogDirectory.format({ ...ports, ...owner })
  const store = await ports.stores.open(`${path}/table`, { create: false })
  const write = async (rows: readonly KeyValueEntry[]): Promise<void> =>
    store.batch(rows.map(put), { sync: false })
  const summaries: KeyValueEntry[] = []
  for (let index = 0; index < fileCount; index++) {
    const file = openSync(pathOf(index), 'w')
    ftruncateSync(file, segmentHeaderBytes + fileBytes)
    if (index < extentsPerSegment) writeSync(file, batchAt(index), { position: segmentHeaderBytes })
    closeSync(file)
    summaries.push(sharedRow(firstId + index, { live: fileBytes, written: fileBytes, erased: 0 }))
    await write([
      contentsRow(
        firstId + index,
        0,
        logIds.map((logId) => ({ logId, lastOffset: index })),
      ),
    ])
  }
  for (const logId of logIds) {
    const table = new LogTable(logId, offset(0))
    const rows = Array.from({ length: fileCount }, (_, index) => {
      const { epoch, length, headersCrc } =
        logId === 1 && index < extentsPerSegment ? runOf([batchAt(index)]) : sample
      const extent = {
        epoch,
        length,
        headersCrc,
        batchCount: 1,
        maxTimestampMs: index,
        first: offset(index),
        next: offset(index + 1),
        fileId: firstId + index,
        position: segmentHeaderBytes + (logId - 1) * length,
        segmentId: (1 + logId) * firstId + Math.floor(index / extentsPerSegment),
      }
      table.restoreExtent(extent)
      return extentRow(logId, extent)
    })
    await write(rows)
    const row = newLogRow(logId, {
      topicId: topicOf(logId),
      partition,
      flush: 'ack',
      segmentBytes: 2 ** 30,
    })
    summaries.push(logRow(row), table.tail(), ...table.segmentRows())
  }
  await write(summaries)
  await store.close()
}

function report(name: string, value: number, unit: string): void {
  process.stdout.write(
    `${JSON.stringify({ name: `index of ${gigabytes ?? ''} GB: ${name}`, value, unit, isLowerBetter: true })}\n`,
  )
}

async function timed<T>(name: string, work: () => Promise<T>): Promise<T> {
  const before = process.cpuUsage()
  const result = await work()
  const { user, system } = process.cpuUsage(before)
  report(name, (user + system) / 1e6, 'CPU s')
  return result
}

async function measure(): Promise<void> {
  const open = async (): Promise<LogDirectory> => LogDirectory.open({ ports, ...owner, settings })
  await (await timed('start', open)).close()
  const store = await ports.stores.open(`${path}/table`, { create: false })
  await store.batch((await store.scan({ ...rangeOfKind('batch'), reverse: true }, 1)).map(remove), {
    sync: true,
  })
  await store.close()
  const directory = await timed('start after a lost table batch', open)
  assert(directory.report.mayMissLogs, 'the lost batch was not noticed')
  const [kept, ...expiring] = directory.logs()
  await timed(`retention, and reclaiming ${extentsPerSegment} files`, async () => {
    await Promise.all(expiring.map(async (log) => log.startAt(offset(extentsPerSegment))))
    const paths = Array.from({ length: extentsPerSegment }, (_, index) => pathOf(index))
    const { table } = directory.copies()[0]?.deps ?? {}
    const range = { from: idKey('shared', firstId), to: idKey('shared', firstId + paths.length) }
    // The waste of one file is tolerated. Deleting all of them would take minutes, because it is throttled.
    await until(
      'the files are obsolete',
      900_000,
      async () => ((await table?.store.scan(range, 2))?.length ?? 2) < 2 || undefined,
    )
    await until('a file is deleted', 900_000, async () =>
      Promise.resolve(!paths.every(existsSync) || undefined),
    )
  })
  const read = await kept?.read({ from: offset(0), bytesMax: 1, verifiesBodies: true })
  assert(read?.bytes === sample.length, 'an evacuated extent is unreadable')
  report('memory', anonymousMiB(process.pid), 'MiB')
  await directory.close()
}

await (step === 'build' ? build() : measure())
