/** Runs a sample of the fuzzing campaign of `npm run broken-frames`. */
import { expect, test } from 'vitest'
import { sendBrokenFrames } from '../broken-frames/campaign.ts'

test('a malformed Kafka request affects only its own connection', async () => {
  const options = { seed: 'gate', roundCount: 2, stride: 5 }
  const { problems, responseCount, bystanderCount } = await sendBrokenFrames(
    options,
    () => undefined,
  )
  expect(problems).toEqual([])
  expect(responseCount).toBeGreaterThan(200)
  expect(bystanderCount).toBeGreaterThan(10)
})
