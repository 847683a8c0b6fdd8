/** Runs the commands and programs of the page for Python and Go. A comment after a print is its expected output. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { blocksOf, shellLinesOf } from '../snippets.ts'
import { isInstalled } from './external-programs.ts'
import { Project } from './manual-project.ts'
import { confluentPython, installed } from './registry/python-packages.ts'

const isEnabled =
  process.env['INTEROP'] === 'all' &&
  isInstalled('go', 'version') &&
  isInstalled('python3', '-m', 'pip', '--version')

describe.runIf(isEnabled)('with Go and pip', () => {
  test.each([
    ['python', 'main.py', 'python3 main.py', 'grpc_tools'],
    ['go', 'main.go', 'go mod tidy && go run .', 'protoc-gen-go'],
  ])('the %s examples print what their page says', async (language, file, command, generator) => {
    const page = 'docs/build/other-languages.md'
    const project = new Project(page)
    const packages = [
      await installed('grpcio-1.86.1', 'grpcio-tools==1.86.1'),
      await confluentPython(),
    ]
    const setup = `set -e; export PYTHONPATH=${packages.join(':')} GOBIN=$PWD/bin PATH=$PWD/bin:$PATH; protoc() { python3 -m grpc_tools.protoc "$@"; }`
    const run = async (script: string): Promise<string> => project.run([`${setup}\n${script}`])
    const bootstrap = await project.run(['sluice cluster up --nodes 1', 'printf $SLUICE_BOOTSTRAP'])
    const programs = blocksOf(page, language).map((code) =>
      code.replace('127.0.0.1:7092', bootstrap),
    )
    expect(programs).toHaveLength(2)
    if (language === 'go') await run(shellLinesOf(page, 'go mod init').join('\n'))
    for (const [at, program] of programs.entries()) {
      await run(shellLinesOf(page, at === 0 ? 'topic create' : generator).join('\n'))
      writeFileSync(join(project.dir, file), program)
      expect(await run(command)).toBe(/print.*(?:#|\/\/) (.*\n)/i.exec(program)?.[1])
    }
    // Both clients chose the same partition for the key.
    expect(
      new Set((await run('sluice consume orders --json')).match(/"partition":\d+/g)).size,
    ).toBe(1)
    await run('sluice config set topic orders max.message.bytes=1024')
    const oversized = programs.at(-1)?.replace('"jam"', `"${'jam'.repeat(500)}"`)
    writeFileSync(join(project.dir, file), oversized ?? '')
    await expect(run(command)).rejects.toThrow('max.message.bytes')
  })
})
