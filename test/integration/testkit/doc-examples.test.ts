/** Runs the examples of the manual that are themselves Vitest tests. The host's date is ten years ahead, and must not matter. */
import { beforeEach } from 'vitest'
import { vitestPages } from '../../doc-pages.ts'
import { shiftHostDate, tenYearsMs } from '../../host-date.ts'
import { asFiles, snippetsOf } from '../../snippets.ts'

beforeEach(() => shiftHostDate(tenYearsMs))

await asFiles(vitestPages.flatMap(snippetsOf), async (paths) => {
  for (const path of paths) await import(path)
})
