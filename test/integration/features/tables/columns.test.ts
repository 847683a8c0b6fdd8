/** Tests where a table finds the schemas of its keys and values, and the settings that declare them. */
import { expect, test } from 'vitest'
import { withTables } from './table-fixture.ts'

const idSchema = '{"properties":{"id":{"type":"integer"}},"additionalProperties":false}'
const withSchemas = { 'sluice.iceberg.mode': 'schema', 'sluice.iceberg.key': 'schema' }

test.each(['settings', 'registry'])(
  'plain JSON keys and values have the columns that the %s declare',
  async (source) => {
    await withTables(1, async (fixture) => {
      await fixture.createTable([[1]], withSchemas)
      if (source === 'registry') await fixture.admin.schemas.takeOver()
      for (const side of ['key', 'value'])
        if (source === 'settings')
          await fixture.alter({ [`sluice.iceberg.${side}.schema`]: idSchema })
        else await fixture.admin.schemas.register(`t-${side}`, { type: 'JSON', text: idSchema })
      await using producer = fixture.client.producer()
      for (const key of ['{"id":1}', 'not JSON'])
        await producer.send('t', { key, value: '{"id":2}' })
      await fixture.act('flush')
      expect(await fixture.rows()).toMatchObject([
        { _kafka_key_fields: [1n], id: 2n, _kafka_error: null },
        {
          _kafka_key_fields: null,
          id: 2n,
          _kafka_error: expect.stringContaining('the key') as unknown,
        },
      ])
    })
  },
)

test.each(['bytes', 'string', 'schema'])(
  'the mode %s distinguishes a tombstone from an empty and an invalid value',
  async (mode) => {
    await withTables(1, async (fixture) => {
      await fixture.createTable([[1]], {
        'sluice.iceberg.mode': mode,
        ...(mode === 'schema' && { 'sluice.iceberg.value.schema': idSchema }),
      })
      await using producer = fixture.client.producer()
      for (const value of ['{}', '', Uint8Array.of(0xff), null])
        await producer.send('t', { key: 'k', value })
      await fixture.act('flush')
      expect((await fixture.rows()).map((row) => row['_kafka_tombstone'])).toEqual([
        false,
        false,
        false,
        true,
      ])
    })
  },
)

test('a setting that cannot take effect is rejected', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], { 'sluice.iceberg.name': 'taken' })
    for (const [name, config, message] of [
      ['u', { 'sluice.iceberg.value.schema': idSchema }, 'only with sluice.iceberg.mode=schema'],
      ['u', { ...withSchemas, 'sluice.iceberg.key.schema': '{"type":' }, 'not a valid JSON Schema'],
      ['u', { 'sluice.iceberg.name': 'taken' }, 'has the name taken'],
      ['u', { 'sluice.iceberg.name': 't' }, 'has the name t'],
      ['Taken', {}, 'has the name taken'],
    ] as const)
      await expect(fixture.createTable([[1]], config, name)).rejects.toThrow(message)
  })
})
