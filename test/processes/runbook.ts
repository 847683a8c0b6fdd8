/** Runs the shell blocks of a page in `docs/operate` against a local cluster, step by step. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { present } from '../../src/base/assert.ts'
import { command } from './bundled.ts'
import { type CommandResult, sluice } from './command.ts'
import { type TemporaryCluster } from './temporary-cluster.ts'

/** Returns the commands of each numbered step of a page, or of its section with this heading, as argument lists. */
function stepsOf(page: string, heading?: string): Map<number, readonly (readonly string[])[]> {
  const text = readFileSync(new URL(`../../docs/operate/${page}`, import.meta.url), 'utf8')
  const steps = new Map<number, readonly (readonly string[])[]>()
  const runbook =
    heading === undefined ? text : text.split(/^## /m).find((one) => one.startsWith(`${heading}\n`))
  for (const section of present(runbook, `the runbook in ${page}`).split(/^###? /m)) {
    const lines = [...section.matchAll(/```sh\n([^`]*)\n```/g)].flatMap(([, block = '']) =>
      block.split('\n'),
    )
    if (lines.length > 0)
      steps.set(
        Number.parseInt(section),
        lines.map((line) => line.split(' ').slice(1)),
      )
  }
  return steps
}

/** Simulates an operator's shell, in a directory that has a `node-N.properties` file for each node. */
export class Operator {
  readonly #running: TemporaryCluster
  readonly #cwd: string
  /** The nodes that a runbook step started, by the name of their configuration file. */
  readonly #nodes = new Map<string, ChildProcess>()
  #steps: ReturnType<typeof stepsOf> = new Map()

  constructor(running: TemporaryCluster) {
    this.#running = running
    this.#cwd = dirname(running.dir)
    for (const { id } of running.status.nodes)
      symlinkSync(
        configFileOf(nodeDirOf(running.dir, id)),
        join(this.#cwd, `node-${id}.properties`),
      )
  }

  open(page: string, heading?: string): void {
    this.#steps = stepsOf(page, heading)
  }

  /** Runs the commands of a step, each of which must exit with `status`. Returns their combined output. */
  async step(number: number, status = 0): Promise<string> {
    const commands = this.#steps.get(number) ?? []
    expect(commands, `the commands of step ${number}`).not.toEqual([])
    let output = ''
    for (const words of commands) {
      const args = words.map((word) =>
        word.replace('"$CLUSTER_ID"', this.#running.status.clusterId),
      )
      if (args[0] === 'start') await this.#start(args)
      else {
        const result = await this.run(args)
        output += result.stdout + result.stderr
        expect(result.status, `sluice ${args.join(' ')}\n${output}`).toBe(status)
      }
    }
    this.#steps.delete(number)
    return output
  }

  /** Repeats the last step of the page until it succeeds. All other steps must have been run. */
  async finish(number: number): Promise<void> {
    await expect
      .poll(async () => this.step(number), { timeout: 90_000, interval: 500 })
      .toBeDefined()
    expect([...this.#steps.keys()]).toEqual([])
  }

  async run(args: readonly string[], input = ''): Promise<CommandResult> {
    return sluice(args, {
      input,
      cwd: this.#cwd,
      env: { SLUICE_BOOTSTRAP: this.#running.bootstrap },
    })
  }

  /** Kills a node, whether the local cluster or a runbook step started it. */
  async kill(id: number): Promise<void> {
    const child = this.#nodes.get(`node-${id}.properties`)
    this.#nodes.delete(`node-${id}.properties`)
    if (child === undefined) await this.#running.cluster.kill(id)
    else if (child.kill('SIGKILL')) await once(child, 'exit')
  }

  async close(): Promise<void> {
    for (const child of this.#nodes.values()) if (child.kill('SIGKILL')) await once(child, 'exit')
  }

  async #start(args: readonly string[]): Promise<void> {
    const child = spawn(process.execPath, [command, ...args], { cwd: this.#cwd, stdio: 'pipe' })
    this.#nodes.set(args[args.indexOf('--config') + 1] ?? '', child)
    let log = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (log += chunk.toString()))
    await expect.poll(() => log, { timeout: 90_000 }).toMatch(/^sluice ready /m)
  }
}
