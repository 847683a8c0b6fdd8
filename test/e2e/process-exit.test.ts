/**
 * Programs that never call `client.close()`, and commands in a pipeline, exit when their work is done and no earlier.
 */
// @module-tag release
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Readable } from 'node:stream'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { command } from '../processes/bundled.ts'
import { sluice } from '../processes/command.ts'

const sdk = new URL('../../src/app/sdk/index.ts', import.meta.url).href
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-forgotten-'))
let running: TestCluster

beforeAll(async () => {
  running = await TestCluster.start({ brokers: 1, ports: 'auto' })
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('tasks', { partitions: 1 })
})

afterAll(async () => {
  await running.close()
  rmSync(tempDir, { recursive: true })
})

function start(name: string, lines: string): ChildProcessByStdio<null, Readable, null> {
  const file = join(tempDir, `${name}.mts`)
  const head = `import { Client } from '${sdk}'\nconst client = new Client({ bootstrap: '${running.bootstrap}' })\n`
  writeFileSync(file, head + lines)
  return spawn(process.execPath, [file], {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: 60_000,
    killSignal: 'SIGKILL',
  })
}

test('a program completes every awaited call and then exits on its own', async () => {
  const program = start(
    'calls',
    `const producer = client.producer()
    await producer.send('tasks', { value: 'first' })
    await producer.sendMany('tasks', [{ value: 'second' }])
    await producer.flush()
    const writer = client.producer({ transactionalId: 'one' })
    await writer.transaction(async (tx) => tx.send('tasks', { value: 'third' }))
    for await (const _ of client.consumer({ from: 'beginning' }).subscribe('tasks')) break
    const member = client.consumer({ group: 'forgetful', from: 'earliest' })
    for await (const record of member.subscribe('tasks')) {
      record.done()
      break
    }
    await client.admin.describeTopic('tasks')
    await client.admin.groups.list()
    await client.admin.transactions.list()
    console.log('all came')`,
  )
  expect(await text(program.stdout)).toBe('all came\n')
  expect(program.exitCode ?? (await once(program, 'close'))[0]).toBe(0)
  await using client = new Client({ bootstrap: running.bootstrap })
  const { partitions } = await client.admin.groups.describe('forgetful')
  expect(partitions).toMatchObject([{ committed: 1 }]) // the finished record was committed at exit
})

test('a send that is not awaited still completes before exit', async () => {
  const program = start('send', `void client.producer().send('tasks', { value: 'pending' })`)
  await once(program, 'close')
  await using client = new Client({ bootstrap: running.bootstrap })
  const values: string[] = []
  for await (const { value } of client.consumer({ from: 'beginning' }).subscribe('tasks')) {
    values.push(Buffer.from(value ?? []).toString())
    if (values.at(-1) === 'pending') break
  }
  expect(values.filter((value) => value === 'pending')).toHaveLength(1)
})

test('a loop that waits for records keeps the process alive', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('rare', { partitions: 1 })
  const program = start(
    'loop',
    `const records = client.consumer({ from: 'beginning' }).subscribe('rare')
    await records.next()
    console.log('one')
    await records.next()
    console.log('two')`,
  )
  await using producer = client.producer()
  await producer.send('rare', { value: '1' })
  let seen = ''
  for await (const piece of program.stdout) {
    seen += String(piece)
    if (seen !== 'one\n') continue
    await client.admin.createTopic('meanwhile') // an idle process would have exited by now
    await producer.send('rare', { value: '2' })
  }
  expect(seen).toBe('one\ntwo\n')
})

test('consume stops at an open transaction, and reports it', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('paid', { partitions: 1 })
  await client.producer().send('paid', { value: 'before' })
  await client.producer({ transactionalId: 'open' }).transaction(async (tx) => {
    await tx.send('paid', { value: 'open' })
    await client.producer().send('paid', { value: 'behind' })
    const target = ['paid', '--bootstrap', running.bootstrap]
    for (const until of [[], ['--until', 'end']]) {
      const { stdout, stderr, status } = await sluice(['consume', ...target, ...until])
      expect({ stdout, status }).toEqual({ stdout: 'before\n', status: 0 })
      expect(stderr).toContain('paid-0 is read up to offset 1, where a transaction is open')
    }
    const all = await sluice(['consume', ...target, '--isolation', 'uncommitted'])
    expect(all).toMatchObject({ stdout: 'before\nopen\nbehind\n', stderr: '' })
  })
})

test('consume --group does not report a revocation when it exits normally', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('shared', { partitions: 1 })
  await client.producer().send('shared', { value: 'only' })
  const options = ['--group', 'alone', '--max', '1', '--bootstrap', running.bootstrap]
  const { stdout, stderr } = await sluice(['consume', 'shared', ...options])
  expect(stdout).toBe('only\n')
  expect(stderr).toContain('assigned: shared-0')
  expect(stderr).not.toContain('revoked')
})

test.each(['--follow', '--group pipe'])(
  'consume %s exits when the reader of its pipe does',
  async (how) => {
    await using client = new Client({ bootstrap: running.bootstrap })
    const topic = how.replaceAll(/\W/g, '')
    await client.admin.createTopic(topic, { partitions: 1 })
    await client.producer().send(topic, { value: 'only' })
    const line = `"${process.execPath}" "${command}" consume ${topic} --from beginning ${how} --quiet --bootstrap ${running.bootstrap} | head -1`
    const shell = spawn('sh', ['-c', line], {
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: 60_000,
    })
    expect(await text(shell.stdout)).toBe('only\n')
    expect(shell.exitCode ?? (await once(shell, 'close'))[0]).toBe(0) // not killed by the timeout
  },
)
