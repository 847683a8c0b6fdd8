/** Follows the guide from PostgreSQL through a Streams join to a table and DuckDB. Only the ports differ. */
import { type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../../../scripts/docs/page.ts'
import { command } from '../../processes/bundled.ts'
import { canRunPythonReaders, queryDuckdb } from '../iceberg/python-readers.ts'
import { Project } from '../manual-project.ts'
import { startTestPostgres } from '../test-postgres.ts'
import { isInterop } from './pipeline.ts'

const page = 'docs/build/postgres-pipeline.md'
const polling = { timeout: 120_000, interval: 1000 }

test.runIf(isInterop && canRunPythonReaders())(
  'each query of the pipeline guide returns what the page shows',
  async () => {
    const postgres = await startTestPostgres()
    const project = new Project(page)
    const text = readFileSync(join(root, page), 'utf8').replaceAll(
      '$DB',
      `postgres://postgres@127.0.0.1:${postgres.port}/postgres`,
    )
    const programs: ChildProcess[] = []
    let queryCount = 0
    for (const [, language, block = ''] of text.matchAll(/^```(sh|sql)\n([^]*?)\n```$/gm)) {
      const lines = block.split('\n')
      const shown = block.match(/(?<=^(#|--) ).*/gm)
      if (shown !== null) queryCount += 1
      if (block.includes('connector remove'))
        await Promise.all(
          programs.map(async (child) => child.kill('SIGINT') && once(child, 'exit')),
        )
      if (language === 'sql') {
        const [endpoint = ''] =
          /127\.0\.0\.1:\d+/.exec(
            await project.run(['sluice table describe sales --for duckdb']),
          ) ?? []
        expect(
          (await queryDuckdb(block.replace('127.0.0.1:7080', endpoint))).map((row) =>
            row.join(' '),
          ),
        ).toEqual(shown)
      } else if (/^(node |npx sluice connector (source|sink))/.test(block)) {
        const [program, ...args] = block.replace(/^npx /, '').split(' ')
        const { child, output } = project.start(...(program === 'node' ? args : [command, ...args]))
        programs.push(child)
        await expect.poll(output, polling).toContain('is running')
      } else if (shown === null) await project.run(lines)
      else
        await expect
          .poll(async () => project.run(lines.slice(0, 1)), polling)
          .toBe(`${shown.join('\n')}\n`)
    }
    expect(queryCount).toBe(3)
    expect(await postgres.query('SELECT count(*) FROM pg_replication_slots')).toEqual(['0'])
  },
)
