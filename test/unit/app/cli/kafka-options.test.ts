/** Tests the hints that the CLI prints for options of Kafka's command-line tools. */
import { expect, test } from 'vitest'
import { withNameHere } from '../../../../src/app/cli/kafka-options.ts'

test("an option of Kafka's tools is rejected with the Sluice equivalent", () => {
  expect(withNameHere("error: unknown option '--from-beginning'\n")).toBe(
    "error: unknown option '--from-beginning'; instead use --from earliest\n",
  )
  expect(withNameHere("error: unknown option '--bootstrap-server=a:1'")).toMatch(/ --bootstrap$/)
  const misspelt = "error: unknown option '--fromm'\n(Did you mean --from?)"
  expect(withNameHere(misspelt)).toBe(misspelt)
})
