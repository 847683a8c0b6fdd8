/**
 * Runs the command lines that users copy against a cluster: commands suggested in messages do what the message says,
 * and the steps in the guides work. `unit/app/cli/commands-in-messages.test.ts` parses all other suggested commands.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import { runShellLine } from '../processes/shell-line.ts'
import { asFiles, shellLinesOf, snippetsOf } from '../snippets.ts'

const cwd = mkdtempSync(join(tmpdir(), 'sluice-typed-'))
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await TestCluster.start({ brokers: 2, ports: 'auto' })
  client = cluster.client()
})

afterAll(async () => {
  await cluster.close()
  rmSync(cwd, { recursive: true })
})

/**
 * Runs the lines one at a time, and waits for every broker to apply each change. Returns the output of the last line.
 */
async function runLines(lines: readonly string[]): Promise<string> {
  let printed = ''
  for (const line of lines) {
    printed = await runShellLine(line, { bootstrap: cluster.bootstrap, cwd })
    await waitForMetadata(client)
  }
  return printed
}

/** Runs a command, and then the last command that its output suggests. */
async function runSuggested(line: string): Promise<void> {
  const { stdout, stderr } = await sluice([...line.split(' '), '--bootstrap', cluster.bootstrap], {
    cwd,
  })
  const suggested = (stdout + stderr).match(/\bsluice [a-z].*$/gm) ?? []
  expect(suggested, stdout + stderr).not.toEqual([])
  await runLines(suggested.slice(-1))
}

test('the command suggested below a plan applies that plan', async () => {
  await client.admin.createTopic('moved', { assignments: [[1]] })
  await waitForMetadata(client)
  await runSuggested('reassign plan --topics moved --brokers 2')
  expect(await runLines(['sluice topic describe moved --json'])).toMatch(/"replicas":\[(1,)?2/)
})

test('the command suggested by doctor --no-loss changes the setting', async () => {
  await runLines(['sluice topic create kept --replication-factor 2'])
  await runSuggested('doctor --no-loss kept')
  expect(await runLines(['sluice config get topic kept min.insync.replicas'])).toMatch(/\b2\b/)
})

test('the command suggested below a list of dead letters retries only those records', async () => {
  await runLines(['sluice topic create jobs', 'sluice topic create jobs.dead'])
  const producer = client.producer()
  for (const reason of ['late', 'broken']) {
    const headers = {
      'dead-letter-reason': reason,
      'dead-letter-topic': 'jobs',
      'dead-letter-partition': '0',
      'dead-letter-offset': '0',
    }
    await producer.send('jobs.dead', { value: reason, headers })
  }
  await runSuggested('dlq list jobs.dead --reason late')
  expect(await runLines(['sluice consume jobs'])).toBe('late\n')
})

test('the command suggested for a missing CA creates it in the right directory', async () => {
  await runSuggested('cert issue first --dir keys')
  await runLines(['sluice cert issue first --dir keys'])
})

test('the first steps of schema-registry.md and its program run as written', async () => {
  const page = 'docs/build/schema-registry.md'
  expect(await runLines(shellLinesOf(page, 'schema add'))).toContain('"value":{"item":"tea"}')
  const programs = snippetsOf(page).map((program) =>
    program.replace('new Client()', `new Client({ bootstrap: '${cluster.bootstrap}' })`),
  )
  const { mock } = vi.spyOn(console, 'log').mockImplementation(() => undefined)
  await asFiles(programs, async ([path = '']) => import(path) as Promise<unknown>)
  expect(mock.calls.map((values) => values.join(' '))).toEqual(['tea 1', 'jam 2'])
  await runLines(shellLinesOf(page, 'sluice.schema.validation'))
})

test.each([
  ['docs/operate/quotas.md', 'quota set'],
  ['docs/operate/scaling.md', 'reassign plan'],
  ['docs/operate/scaling.md', '--throttle 50MB'],
  ['docs/operate/troubleshooting.md', '--under-replicated'],
])('the block of %s with %s runs as written', async (page, text) => {
  await runLines(shellLinesOf(page, text))
})
