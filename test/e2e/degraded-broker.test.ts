/** Tests a hung disk on real processes: the thread pool, the demotion, its diagnosis and the operator's commands. */
// @module-tag release
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { quietClient } from '../chaos/clients/quiet-client.ts'
import { sluice } from '../processes/command.ts'
import {
  canFaultDisks,
  injectDiskFault,
  prepareFaultyDisk,
  withFaultyDisk,
} from '../processes/faulty-disk.ts'
import { freePort } from '../processes/free-port.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'

const polling = { timeout: 60_000, interval: 250 }

function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'sluice-degraded-'))
  onTestFinished(() => {
    rmSync(path, { recursive: true })
  })
  return path
}

test('three hung directories leave threads for another directory, DNS and password hashing', async () => {
  const parent = temporaryDirectory()
  const paths = ['healthy', 'a', 'b', 'c'].map((name) => join(parent, name))
  for (const path of paths) mkdirSync(path)
  execFileSync(
    'mkfifo',
    paths.map((path) => join(path, 'fifo')),
  )
  const program = fileURLToPath(new URL('hung-directories.ts', import.meta.url))
  const child = spawn(process.execPath, [program, ...paths], {
    env: { ...process.env, UV_THREADPOOL_SIZE: '16' },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => {
    child.kill('SIGKILL')
  })
  expect(
    String(await once(child.stdout, 'data', { signal: AbortSignal.timeout(polling.timeout) })),
  ).toBe('done')
})

test.runIf(canFaultDisks())(
  'a single node reports its hung disk, and exits after SIGTERM without marking it clean',
  async () => {
    const [disk, home] = [temporaryDirectory(), temporaryDirectory()]
    await prepareFaultyDisk(disk)
    const [client, quorum, http] = [await freePort(), await freePort(), await freePort()]
    const settings = [
      `listeners=CLIENT://127.0.0.1:${client},CONTROLLER://127.0.0.1:${quorum}`,
      `http.listener=127.0.0.1:${http}`,
      `log.dirs=${home}/data`,
    ].flatMap((setting) => ['--set', setting])
    const entry = fileURLToPath(new URL('../../scripts/entry/sluice.js', import.meta.url))
    const child = spawn(
      process.execPath,
      [entry, 'start', '--format-if-new', '--standalone', ...settings],
      { env: { ...process.env, ...withFaultyDisk(disk) }, stdio: ['ignore', 'pipe', 'pipe'] },
    )
    onTestFinished(() => {
      child.kill('SIGKILL')
    })
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk) => (output += String(chunk)))
    await expect.poll(() => output, polling).toContain('sluice ready')
    const get = async (path: string) =>
      (
        await fetch(`http://127.0.0.1:${http}${path}`, { signal: AbortSignal.timeout(20_000) })
      ).text()

    await injectDiskFault(disk, { type: 'hung' })
    await sluice(['topic', 'create', 't', '--timeout', '2s', '--bootstrap', `127.0.0.1:${client}`])
    await expect.poll(async () => get('/readyz'), polling).toContain('A disk hangs')
    expect(await get('/metrics')).toMatch(/^sluice_directory_hung_seconds\S+ [1-9]/m)
    child.kill('SIGTERM')
    const signal = AbortSignal.timeout(polling.timeout)
    expect(await once(child, 'close', { signal })).toEqual([null, 'SIGKILL'])
    expect(output).toMatch(/"hung":\["\w+ of \S+ has not returned.*shutdown-incomplete/)
    expect(readFileSync(`${home}/metadata/sluice.properties`, 'utf8')).toContain('state=running')
  },
)

test.runIf(canFaultDisks())(
  'a broker with a hung disk is demoted and named, and an operator can do the same',
  async () => {
    const disk = temporaryDirectory()
    await prepareFaultyDisk(disk)
    await using running = await startTemporaryCluster({
      set: [longFetchTimeout, 'broker.demotion.recovery.ms=1000'],
    })
    const { bootstrap, dir, status } = running
    await sluice(['cluster', 'restart', '3', '--dir', dir], { env: withFaultyDisk(disk) })
    await using client = quietClient({ bootstrap }, 'test')
    await client.admin.createTopic('t', { assignments: [[3, 1, 2]] })
    const run = async (...words: string[]) => sluice([...words, '--bootstrap', bootstrap])
    const partition = async () => (await client.admin.describeTopic('t')).partitions[0]
    const get = async (id: number, path: string): Promise<string> =>
      (await fetch(`http://${status.nodes[id - 1]?.http}${path}`)).text()
    await using producer = client.producer()
    await producer.send('t', { value: 'before' })

    const repair = await injectDiskFault(disk, { type: 'hung' })
    try {
      expect(await producer.send('t', { value: 'during' })).toMatchObject({ offset: 1 })
      const diagnosis = /(hung|slow)-disk.*I\/O on \S+node-3\/\w+ .* \d+ ms, against \d+ ms/
      expect(await run('doctor')).toMatchObject({
        status: 1,
        stdout: expect.stringMatching(diagnosis) as unknown,
      })
      expect((await run('why', 'broker', '3')).stdout).toMatch(diagnosis)
      await expect.poll(async () => get(1, '/api/v1/doctor'), polling).toMatch(diagnosis)
      await expect
        .poll(async () => (await get(1, '/metrics')) + (await get(2, '/metrics')), polling)
        .toMatch(diagnosis)
    } finally {
      await repair()
    }
    await expect.poll(partition, polling).toMatchObject({ leader: 3, isr: [3, 1, 2] })

    expect(JSON.parse((await run('broker', 'demote', '3', '--json')).stdout)).toEqual({
      broker: 3,
      leads: [],
    })
    expect((await run('broker', 'list')).stdout).toMatch(/3 +demoted/)
    await expect.poll(partition, polling).toMatchObject({ isr: [1, 2] })
    const listed = await run('topic', 'describe', 't', '--under-replicated', '--json')
    expect(JSON.parse(listed.stdout)).toMatchObject({ partitions: [] })
    for (const words of [['broker', 'safe-to-stop', '1'], ['logdirs', 'erase'], ['doctor']])
      expect(await run(...words)).toMatchObject({ status: 0 })
    expect(await run('broker', 'reinstate', '3')).toMatchObject({ status: 0 })
    await expect.poll(partition, polling).toMatchObject({ leader: 3, isr: [3, 1, 2] })
  },
)
