/** Tests how `sluice log` resolves its arguments: the path of a log directory, and one of the logs in it. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { clusterId, nodeId, partitionIndex, topicId } from '../../../src/base/id.ts'
import { verifyLogDirectory } from '../../../src/app/inspect/verify-log-directory.ts'
import { writeKafkaSegment } from '../../../src/app/inspect/write-kafka-segment.ts'
import { storagePorts } from '../../../src/app/server/storage-ports.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../src/log/storage/log-policy.ts'
import { smallStorage } from '../../sim/scenarios/storage/storage-fixture.ts'

let scratch = ''

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'sluice-named-'))
})

afterEach(() => {
  rmSync(scratch, { recursive: true, force: true })
})

test('a path that is not a log directory is rejected with a hint', async () => {
  const verify = async (path: string): Promise<unknown> => verifyLogDirectory(path, () => undefined)
  await expect(verify(scratch)).rejects.toThrow(
    'is not a log directory: specify a directory of log.dirs',
  )
  await expect(verify(join(scratch, 'nope'))).rejects.toThrow('does not exist')
})

test('exporting a directory with one log does not ignore the requested partition', async () => {
  const path = join(scratch, 'data')
  const ports = storagePorts()
  const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
  await LogDirectory.format({ ...ports, ...owner, path })
  const directory = await LogDirectory.open({ ports, path, ...owner, settings: smallStorage })
  const name = { topicId: topicId('a'.repeat(22)), partition: partitionIndex(1) }
  await directory.createLog({ ...name, policy: sizeOnlyPolicy('ack', 2 ** 20) })
  await directory.close()
  const target = join(scratch, 'out.log')
  await expect(writeKafkaSegment({ path, target, partition: 7 })).rejects.toThrow('no such log')
  expect(await writeKafkaSegment({ path, target })).toMatchObject({ file: target })

  rmSync(join(path, 'journal'), { recursive: true })
  const again = writeKafkaSegment({ path, target: join(scratch, 'again.log') })
  await expect(again).rejects.toThrow('a file is missing: there is no journal')
})
