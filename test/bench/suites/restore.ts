/** Measures how fast one broker copies records into a restore point, and how fast `sluice backup restore` brings them back. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Client } from '../../../src/app/sdk/index.ts'
import { until } from '../../chaos/until.ts'
import { sluice, sluiceProcess } from '../../processes/command.ts'
import { hasS3Server, s3Credentials, startS3Server } from '../../processes/s3-server.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill } from '../cases/sluice-side.ts'
import { type Row, type Suite } from '../row.ts'

const recordBytes = 1024

/** Runs on SeaweedFS if it is installed, and otherwise on a local directory. */
export const restore: Suite = async ({ isQuick }) => {
  const recordCount = isQuick ? 50_000 : 1_000_000
  if (hasS3Server()) {
    await using server = await startS3Server()
    const store = { url: `s3://${server.bucket}`, endpoint: server.directEndpoint }
    return await measure('SeaweedFS', store, recordCount)
  }
  const directory = await mkdtemp(join(tmpdir(), 'sluice-store-'))
  try {
    return await measure(
      'directory',
      { url: pathToFileURL(directory).href, endpoint: '' },
      recordCount,
    )
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

async function measure(
  name: string,
  { url, endpoint }: { readonly url: string; readonly endpoint: string },
  recordCount: number,
): Promise<readonly Row[]> {
  const store = ['--store', url, '--endpoint', endpoint]
  const options = { env: s3Credentials, limitMs: 600_000 }
  const rate = (ms: number): number => (recordCount * recordBytes) / 1000 / ms
  let backupMs: number
  {
    const set = [`remote.log.storage.url=${url}`, `remote.log.storage.endpoint=${endpoint}`]
    await using source = await startTemporaryCluster({ nodeCount: 1, set })
    await using client = new Client({ bootstrap: source.bootstrap })
    await client.admin.createTopic('orders', { partitions: 4 })
    await fill(client, 'orders', { recordBytes }, recordCount)
    await sluice(['backup', 'status', ...store], options) // Starts the pooled process before the measurement.
    const startedAtMs = performance.now()
    await client.admin.alterConfig({ type: 'cluster', name: '' }, { 'backup.topics': '.*' })
    await until('the first restore point exists', options.limitMs, async () =>
      (await sluice(['backup', 'status', ...store], options)).status === 0 ? true : undefined,
    )
    backupMs = performance.now() - startedAtMs
  }
  await using target = await startTemporaryCluster({ nodeCount: 1 })
  const command = [
    'backup',
    'restore',
    '--whole-cluster',
    ...store,
    '--bootstrap',
    target.bootstrap,
  ]
  const { status, stderr, elapsedMs } = await sluiceProcess(command, options)
  if (status !== 0) throw new Error(stderr)
  await using client = new Client({ bootstrap: target.bootstrap })
  const ends = await client.admin.listOffsets('orders', { type: 'latest' })
  if (ends.reduce((sum, { offset }) => sum + (offset ?? 0), 0) < recordCount)
    throw new Error('The restored topic lacks records.')
  return [
    { name: `backup, ${name}: first restore point`, value: rate(backupMs), unit: 'MB/s' },
    {
      name: `backup, ${name}: restore, with the start of the command`,
      value: rate(elapsedMs),
      unit: 'MB/s',
    },
  ]
}
