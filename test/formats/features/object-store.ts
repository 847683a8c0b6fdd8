/** The objects of tiered storage, Iceberg tables and restore points. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { dayMs, type Feature, fillTopic, valuesOf, waitUntil } from '../feature.ts'

const values = ['a', 'b', 'c']

export const tiered: Feature = {
  name: 'records in tiered storage',
  level: 4,
  isBackedUp: true,
  async write(context) {
    const config = {
      'remote.storage.enable': 'true',
      'local.retention.ms': '1000',
      'segment.ms': '1000',
    }
    await fillTopic(context, 'tiered', values, config)
    await waitUntil('only the object store has the records', async () => {
      const [directory] = await context.reader.admin.describeLogDirs(1, { topics: ['tiered'] })
      return directory?.logs[0]?.bytes === 0
    })
  },
  async check(context) {
    assert.deepEqual(await valuesOf(context, 'tiered'), values)
  },
}

export const table: Feature = {
  name: 'Iceberg table, which grows',
  level: 6,
  isBackedUp: false,
  async write(context) {
    const { admin } = context.client
    await fillTopic(context, 'rows', values, { 'sluice.iceberg.mode': 'string' })
    await admin.tables.flush('rows')
    context.ids['warehouseUrl'] = context.storeUrl
    // Without the records, the table cannot be rebuilt from its topic.
    await admin.deleteRecords('rows', [{ partition: 0, before: values.length }])
  },
  async check({ client }) {
    await client.producer().send('rows', { value: 'd' })
    await client.admin.tables.flush('rows', { timeoutMs: 90_000 })
    assert.equal((await client.admin.tables.describe('rows')).contents?.rowCount, values.length + 1)
  },
}

export const erasedRows: Feature = {
  name: 'Iceberg table with an erased row',
  level: 9,
  isBackedUp: false,
  async write(context) {
    const { tables } = context.client.admin
    await fillTopic(context, 'erased-rows', values, { 'sluice.iceberg.mode': 'string' })
    await tables.flush('erased-rows')
    await tables.erase('erased-rows', { offsets: { partition: 0, first: 1, last: 1 } })
  },
  async check({ client }) {
    const { tables } = client.admin
    await client.producer().send('erased-rows', { value: 'd' })
    await tables.flush('erased-rows', { timeoutMs: 90_000 })
    assert.equal((await tables.describe('erased-rows')).contents?.rowCount, values.length)
  },
}

export const restorePoints: Feature = {
  name: 'restore point, which verifies',
  level: 5,
  isBackedUp: false,
  async write({ client, command, storeUrl }) {
    await client.admin.alterConfig(
      { type: 'cluster', name: '' },
      { 'backup.topics': '.*', 'backup.interval.ms': String(dayMs) },
    )
    await waitUntil('a restore point exists', async () =>
      command('backup', 'status', '--store', storeUrl, '--max-age', '1h').then(
        () => true,
        () => false,
      ),
    )
  },
  async check({ command, storeUrl, dir }) {
    await assert.doesNotReject(
      command('backup', 'verify', '--store', storeUrl, '--key-file', join(dir, 'backup.key')),
    )
  },
}
