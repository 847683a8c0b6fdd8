/** Runs the commands and programs of a page as its reader would. Only the ports differ, and by default the installation. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { onTestFinished } from 'vitest'
import { root } from '../../scripts/docs/page.ts'
import { command } from '../processes/bundled.ts'
import { snippetsOf } from '../snippets.ts'

/** A reader's project directory and terminals. */
export class Project {
  readonly dir = mkdtempSync(join(tmpdir(), 'sluice-manual-'))
  readonly #children: ChildProcess[] = []
  readonly #port: string
  #bootstrap = '127.0.0.1:1'
  #prelude = `node() { "${process.execPath}" "$@"; }; sluice() { node "${command}" "$@"; }; npx() { "$@"; }`

  constructor(page: string, port = 0) {
    this.#port = String(port)
    mkdirSync(join(this.dir, 'node_modules'))
    symlinkSync(root, join(this.dir, 'node_modules/sluice'))
    symlinkSync(join(root, 'node_modules/zod'), join(this.dir, 'node_modules/zod'))
    writeFileSync(join(this.dir, 'package.json'), '{ "type": "module" }')
    for (const code of snippetsOf(page)) {
      const file = /^\/\/ (\S+)\n/.exec(code)?.[1]
      if (file === undefined) continue
      writeFileSync(join(this.dir, file), code.replaceAll(/\b3000\b/g, this.#port))
    }
    onTestFinished(async () => {
      for (const child of this.#children) child.kill('SIGKILL')
      await this.run(['npx sluice cluster wipe --yes']).catch(() => undefined)
      rmSync(this.dir, { recursive: true })
    })
  }

  /** Replaces the links to the checkout with what `lines` install. */
  async install(lines: readonly string[]): Promise<void> {
    for (const name of ['node_modules', 'package.json'])
      rmSync(join(this.dir, name), { recursive: true })
    const path = (process.env['PATH'] ?? '').split(':').filter((entry) => !entry.startsWith(root))
    // Without `yes=false`, npx would download a command that the installation lacks.
    this.#prelude = `export PATH='${path.join(':')}' npm_config_yes=false npm_config_prefer_offline=true`
    await this.run(lines)
  }

  /** Runs each line in a shell, and returns what they printed. */
  async run(lines: readonly string[]): Promise<string> {
    let printed = ''
    for (const line of lines) {
      const isUp = line.includes('cluster up')
      const typed = isUp ? `${line} --ports auto --json` : line.replace(':3000', `:${this.#port}`)
      const shell = ['-c', `${this.#prelude}; ${typed}`]
      const { stdout } = await promisify(execFile)('bash', shell, this.#options())
      // Like the default address, this names only the first broker.
      if (isUp) this.#bootstrap = /"bootstrap":\s*"([^,"]+)/.exec(stdout)?.[1] ?? ''
      else printed += stdout
    }
    return printed
  }

  /** Starts a program that keeps running. */
  start(...args: readonly string[]): {
    readonly child: ChildProcess
    readonly output: () => string
  } {
    const child = spawn(process.execPath, args, this.#options())
    this.#children.push(child)
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
    return { child, output: () => output }
  }

  #options() {
    return { cwd: this.dir, env: { ...process.env, SLUICE_BOOTSTRAP: this.#bootstrap } }
  }
}
