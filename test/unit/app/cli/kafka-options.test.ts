/** Tests the hints that the CLI prints for options of Kafka's command-line tools. */
import { expect, test } from 'vitest'
import { withOptionHint } from '../../../../src/app/cli/kafka-options.ts'

test("an option of Kafka's tools is rejected with the Sluice equivalent", () => {
  expect(withOptionHint("error: unknown option '--from-beginning'\n")).toBe(
    "error: unknown option '--from-beginning'; instead use --from earliest\n",
  )
  expect(withOptionHint("error: unknown option '--bootstrap-server=a:1'")).toMatch(/ --bootstrap$/)
  const misspelt = "error: unknown option '--fromm'\n(Did you mean --from?)"
  expect(withOptionHint(misspelt)).toBe(misspelt)
})
