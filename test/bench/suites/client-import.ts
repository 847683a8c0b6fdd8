/** Measures the CPU time of importing the installed `sluice-client`, relative to KafkaJS in the same run. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createProject, packClient, runIn } from '../../processes/client-package.ts'
import { median, rounded, type Row, type Suite } from '../row.ts'

const loaders = { import: 'await import', require: 'require' } as const

/** Alternates between the packages. Each trial is a new process without a compile cache. */
export const clientImport: Suite = async ({ isQuick }) => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-bench-import-'))
  try {
    const packages = [await packClient(directory), 'kafkajs@2.2.4']
    const project = await createProject(join(directory, 'project'), packages)
    const rows: Row[] = []
    for (const [name, loader] of Object.entries(loaders)) {
      const ours: number[] = []
      const theirs: number[] = []
      for (let trial = 0; trial < (isQuick ? 2 : 11); trial += 1) {
        ours.push(await cpuMsOf(project, `${loader}('sluice-client')`))
        theirs.push(await cpuMsOf(project, `${loader}('kafkajs')`))
      }
      const value = rounded(median(ours) / median(theirs))
      rows.push(
        { name: `${name}: sluice-client`, value: rounded(median(ours)), unit: 'CPU ms' },
        { name: `${name}: kafkajs`, value: rounded(median(theirs)), unit: 'CPU ms' },
        { name: `${name}: sluice-client / kafkajs`, value, unit: 'times', atMost: 1.5 },
      )
    }
    return rows
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** The program is a file, because `--eval` loads many of Node's modules in advance. */
async function cpuMsOf(project: string, expression: string): Promise<number> {
  const file = expression.startsWith('await') ? 'measure.mjs' : 'measure.cjs'
  const program = `const before = process.cpuUsage()
    ${expression}
    const { user, system } = process.cpuUsage(before)
    process.stdout.write(String((user + system) / 1000))`
  writeFileSync(join(project, file), program)
  return Number(await runIn(project, process.execPath, [file], { NODE_COMPILE_CACHE: undefined }))
}
