/**
 * Tests the object store against a real S3-compatible server. Runs in `npm run interop` if SeaweedFS is installed (see
 * `../processes/s3-server.ts`).
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { openObjectStore } from '../../src/features/tiered-storage/host/open-store.ts'
import { type ObjectStore } from '../../src/features/tiered-storage/ports.ts'
import { ObjectStoreFault } from '../../src/ports/fault.ts'
import { until } from '../chaos/until.ts'
import { objectStoreContract } from '../contract/object-store-contract.ts'
import { sluice, sluiceProcess } from '../processes/command.ts'
import { hasS3Server, type S3Server, s3Credentials, startS3Server } from '../processes/s3-server.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const { signal } = new AbortController()

describe.runIf(process.env['INTEROP'] === 'all' && hasS3Server())(
  'SeaweedFS (skipped without weed)',
  () => {
    let server: S3Server
    beforeAll(async () => {
      server = await startS3Server()
    })
    afterEach(() => {
      server.faults = () => undefined
    })
    afterAll(async () => server[Symbol.asyncDispose]())

    const freshUrl = (): string => `s3://${server.bucket}/with space/${randomUUID()}`
    const open = async (url = freshUrl()): Promise<ObjectStore> =>
      openObjectStore({ url, endpoint: server.endpoint, region: '' })
    const settingsFor = (url: string): readonly string[] => [
      `remote.log.storage.url=${url}`,
      `remote.log.storage.endpoint=${server.endpoint}`,
      ...['remote.log.manager.task.interval.ms=100', 'remote.log.upload.interval.ms=100'],
      ...['remote.log.request.timeout.ms=3000', 'remote.log.object.bytes=200000'],
    ]

    objectStoreContract(async (work) => work(await open()), 1010)

    test('a range of a 40 MB object reads back unchanged', async () => {
      const store = await open()
      const slices = Array.from({ length: 10 }, () => randomBytes(4_000_000))
      await store.put('large', slices, signal)
      const read = await store.read('large', { position: 15_000_000, length: 4_000_000 }, signal)
      expect(
        Buffer.concat(slices)
          .subarray(15_000_000, 19_000_000)
          .equals(read ?? Buffer.alloc(0)),
      ).toBe(true)
    })

    test.each(['busy', 'reset', 'cut', 'hung'] as const)(
      'with the fault %s, every call throws and none is retried',
      async (fault) => {
        const store = await open()
        await store.put('a', [randomBytes(300_000)], signal)
        let requestCount = 0
        server.faults = () => {
          requestCount += 1
          return fault
        }
        const calls = [
          async (deadline: AbortSignal) => store.get('a', deadline),
          async (deadline: AbortSignal) =>
            store.read('a', { position: 10, length: 200_000 }, deadline),
          async (deadline: AbortSignal) => store.put('b', [randomBytes(3_000_000)], deadline),
          async (deadline: AbortSignal) =>
            store.swap('c', { bytes: randomBytes(9), version: undefined }, deadline),
          async (deadline: AbortSignal) => store.list('', deadline),
        ].filter((_, index) => fault !== 'cut' || index < 2 || index === 4)
        for (const call of calls)
          await expect(call(AbortSignal.timeout(fault === 'hung' ? 1000 : 20_000))).rejects.toThrow(
            ObjectStoreFault,
          )
        expect(requestCount).toBe(calls.length)
      },
    )

    test('wrong credentials or a missing bucket are reported with advice and without secrets, and an AWS profile works', async () => {
      const list = async (url: string, env: Readonly<Record<string, string>>) =>
        sluiceProcess(['backup', 'list', '--store', url, '--endpoint', server.endpoint], {
          env: { ...s3Credentials, ...env },
        })
      const wrong = await list(freshUrl(), { AWS_SECRET_ACCESS_KEY: 'marked-secret' })
      expect(wrong).toMatchObject({
        status: 1,
        stderr: expect.stringContaining('check AWS_SECRET_ACCESS_KEY') as unknown,
      })
      expect(wrong.stderr).not.toContain('marked-secret')
      expect((await list('s3://absent', {})).stderr).toContain('create the bucket first')
      const directory = await mkdtemp(join(tmpdir(), 'sluice-profile-'))
      try {
        const file = join(directory, 'credentials')
        const { AWS_ACCESS_KEY_ID: key, AWS_SECRET_ACCESS_KEY: secret } = s3Credentials
        await writeFile(
          file,
          `[backup]\naws_access_key_id=${key}\naws_secret_access_key=${secret}\n`,
        )
        const env = {
          AWS_SHARED_CREDENTIALS_FILE: file,
          AWS_PROFILE: 'backup',
          AWS_SECRET_ACCESS_KEY: 'not-this',
        }
        expect(await list(freshUrl(), env)).toMatchObject({ status: 0 })
      } finally {
        await rm(directory, { recursive: true })
      }
    })

    test('a node does not start on a store that ignores conditional writes', async () => {
      server.faults = () => 'unconditional'
      await expect(
        startTemporaryCluster({ nodeCount: 1, set: settingsFor(freshUrl()) }),
      ).rejects.toThrow(/does not enforce conditional writes/)
    })

    test('records are uploaded to a flaky store, read from it, and restored in another cluster', async () => {
      const url = freshUrl()
      const lines = Array.from({ length: 3000 }, (_, index) => String(index).padEnd(500, '.'))
      const expected = `${lines.join('\n')}\n`
      const consume = ['consume', 'orders', '--from', 'earliest', '--until', 'end']
      let requestCount = 0
      const faults = ['busy', 'reset', 'cut'] as const
      {
        await using first = await startTemporaryCluster({ nodeCount: 1, set: settingsFor(url) })
        const cli = async (args: readonly string[], input = '') =>
          sluice([...args, '--bootstrap', first.bootstrap], { input })
        server.faults = () => (++requestCount % 5 === 0 ? faults[requestCount % 3] : undefined)
        const config = [
          '--config',
          'remote.storage.enable=true',
          '--config',
          'local.retention.bytes=0',
        ]
        await cli(['topic', 'create', 'orders', '--partitions', '1', ...config])
        expect(await cli(['produce', 'orders'], expected)).toMatchObject({ status: 0 })
        await until('the broker has deleted its records', 60_000, async () =>
          /"topic":"orders","partition":0,"bytes":0,/.test(
            (await cli(['logdirs', 'list', '--json'])).stdout,
          )
            ? true
            : undefined,
        )
        expect((await cli(consume)).stdout).toBe(expected)
      }
      await using second = await startTemporaryCluster({ nodeCount: 1 })
      const restore = ['backup', 'restore', '--all', '--store', url, '--endpoint', server.endpoint]
      const restored = await sluiceProcess([...restore, '--bootstrap', second.bootstrap], {
        env: s3Credentials,
      })
      expect(restored).toMatchObject({
        status: 0,
        stdout: 'Topic orders restored: 3000 offsets in 1 partition.\n',
      })
      expect((await sluice([...consume, '--bootstrap', second.bootstrap])).stdout).toBe(expected)
    })
  },
)
