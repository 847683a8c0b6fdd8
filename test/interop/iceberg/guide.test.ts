/** Follows the guide from `sluice cluster up` to SQL results, and pastes the lines that `sluice table describe` prints. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { root } from '../../../scripts/docs/page.ts'
import { Project } from '../manual-project.ts'
import { canRunPythonReaders, queryDuckdb, runWithReaders } from './python-readers.ts'

const page = 'docs/build/iceberg-tables.md'

describe.runIf(canRunPythonReaders())('the guide to Iceberg tables', () => {
  test('every query returns the rows that the page shows', async () => {
    const project = new Project(page)
    const described = async (table: string, engine: string): Promise<string> =>
      project.run([`sluice table describe ${table} --for ${engine}`])
    const blocks = readFileSync(join(root, page), 'utf8').matchAll(/^```(sh|sql)\n([^]*?)\n```$/gm)
    let [attach, queryCount] = ['', 0]
    for (const [, language, block = ''] of blocks) {
      if (language === 'sh') {
        await project.run(block.split('\n'))
        continue
      }
      const [shown] = /^ATTACH .*/.exec(block) ?? []
      if (shown !== undefined) {
        attach = (await described('orders', 'duckdb')).split('\n')[0] ?? ''
        expect(attach.replace(/:\d+\//, ':7080/')).toBe(shown)
      }
      const rows = await queryDuckdb(attach + block.slice(shown?.length ?? 0))
      expect(rows.map((row) => `-- ${row.join(' ')}`)).toEqual(block.match(/^-- .*/gm))
      queryCount += 1
    }
    expect(queryCount).toBe(4)

    // This name is an option for a shell, and a namespace or an expression in SQL.
    const name = '-select.a-1'
    await project.run([
      `sluice topic create --config sluice.iceberg.mode=string -- ${name}`,
      `echo marked | sluice produce -- ${name}`,
      `sluice table flush -- ${name}`,
    ])
    const snippet = async (engine: string): Promise<string> =>
      project.run([`sluice table describe --for ${engine} -- ${name}`])
    expect((await queryDuckdb(await snippet('duckdb'))).flat()).toContain('marked')
    expect(await runWithReaders(['-c', await snippet('pyiceberg')])).toContain('"marked"')
  })
})
