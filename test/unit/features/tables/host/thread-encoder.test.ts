import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { threadTableEncoder } from '../../../../../src/features/tables/host/thread-encoder.ts'
import {
  batchOf,
  encodeAll,
  requestOf,
  rowsOf,
  valueColumns,
} from '../../../../property/tables/encoded-table.ts'
import { randomTopic } from '../../../../property/tables/random-topic.ts'

const source = (path: string): URL => new URL(`../../../../../src/${path}`, import.meta.url)
const programOf = (code: string): URL =>
  new URL(
    `data:text/javascript,${encodeURIComponent(`import { parentPort } from 'node:worker_threads'; ${code}`)}`,
  )

test('the thread encodes, merges and reads, and the caller keeps its bytes', async () => {
  const encoder = threadTableEncoder(source('features/tables/host/encoder-program.ts'))
  const { request, expected } = randomTopic('PROTOBUF', 1)
  const { schema, files } = await encodeAll(request, encoder)
  const merged = await encoder.merge({
    schema,
    files: files.map(({ bytes }) => bytes),
    partitionValue: null,
  })
  expect((await rowsOf({ schema, files: [merged] }, encoder)).map(valueColumns)).toEqual(expected)
  expect(merged.bytes.length).toBeGreaterThan(0)
  await expect(encoder.read(new Uint8Array(9), schema)).rejects.toMatchObject({ code: 'corrupt' })
}, 60_000)

test('a thread that fails rejects only its current call', async () => {
  const code = `parentPort.on('message', ({ type }) => { if (type === 'encode') throw new Error('bug'); parentPort.postMessage({ ok: true, value: [] }) })`
  const encoder = threadTableEncoder(programOf(code))
  const request = requestOf(batchOf([{}]))
  const [failed, next] = [encoder.encode(request), encoder.read(new Uint8Array(1), request.schema)]
  await expect(failed).rejects.toMatchObject({
    code: 'io',
    message: expect.stringContaining('bug') as string,
  })
  expect(await next).toEqual([])
}, 60_000)

test('a thread that does not respond is terminated', async () => {
  const encoder = threadTableEncoder(programOf(`parentPort.on('message', () => {})`), 50)
  await expect(encoder.encode(requestOf(batchOf([{}])))).rejects.toThrow('no result after 50 ms')
})

test.each(['app/server/serve.ts', 'app/sdk/index.ts'])(
  '%s loads no Parquet or row module',
  (entry) => {
    const loaded = new Set([source(entry).href])
    for (const url of loaded) {
      if (!url.startsWith('file:')) continue
      const imports = readFileSync(new URL(url), 'utf8').matchAll(
        /^(?:import|export) (?!type )[^'=(]*from '([^']+)'/gm,
      )
      for (const [, path = ''] of imports)
        loaded.add(path.startsWith('.') ? new URL(path, url).href : path)
    }
    expect(loaded.size).toBeGreaterThan(100)
    const perRecord =
      /hyparquet|tables\/host\/(?!thread-encoder)|tables\/broker\/encode-batches|(avro|json|protobuf)-rows|rows\/encoding/
    expect([...loaded].filter((name) => perRecord.test(name.replace(source('').href, '')))).toEqual(
      [],
    )
  },
)
