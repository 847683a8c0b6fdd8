/** Tests which faults a campaign plans, when it fails, and the command that reproduces a failed run. */
import { expect, test } from 'vitest'
import { failuresOf, kindsPerRun, reproductionCommand } from './campaign.ts'
import { faultKinds, planChaos } from './plan.ts'

test('the reproduction command includes every option that determined the plan', () => {
  const campaign = { seconds: 60, seed: '17' }
  expect(reproductionCommand({ ...campaign, docker: 'is used' }, '17.3')).toBe(
    'npm run chaos -- --seconds 60 --seed 17.3',
  )
  const overrides = { partitionCount: 24, memberCount: 8, memberLifeMs: 5000 }
  expect(reproductionCommand({ ...campaign, kinds: ['kill', 'cut'], overrides }, '17.3')).toBe(
    'npm run chaos -- --process --seconds 60 --seed 17.3 --only kill,cut --partitions 24 --members 8 --member-life 5',
  )
})

const each = { seconds: 'each', runCount: 1 } as const

test.each([true, false])(
  '--each plans every kind of fault, with processes: %s',
  (isAlwaysProxied) => {
    for (let seed = 0; seed < 20; seed++) {
      const plans = kindsPerRun(each, faultKinds).map((kinds) =>
        planChaos({ seed: String(seed), seconds: 'each', kinds, isAlwaysProxied }),
      )
      const planned = plans.flatMap(({ steps }) => steps.map(([fault]) => fault?.kind))
      expect(planned.toSorted()).toEqual(faultKinds.toSorted())
      expect(plans.map(({ hasProxies }) => hasProxies)).toEqual([isAlwaysProxied, true])
    }
  },
)

test.each(faultKinds)(
  '--each and --only fail on a host without %s, and a timed run omits it',
  (kind) => {
    const supported = faultKinds.filter((other) => other !== kind)
    const timed = { seconds: 60, runCount: 1 }
    expect(() => kindsPerRun(each, supported)).toThrow(`${kind} needs`)
    expect(() => kindsPerRun({ ...timed, kinds: [kind] }, supported)).toThrow(`${kind} needs`)
    expect(kindsPerRun(timed, supported)).toEqual([supported])
  },
)

test.each(faultKinds)('--only %s plans that kind with every seed', (kind) => {
  for (let seed = 0; seed < 10; seed++) {
    const plan = planChaos({
      seed: String(seed),
      seconds: 1,
      kinds: [kind],
      isAlwaysProxied: false,
    })
    expect(plan.steps[0]?.[0]?.kind).toBe(kind)
  }
})

test('a campaign fails if a required kind was not run', () => {
  expect(failuresOf({ failedSeeds: [], missedKinds: [] })).toEqual([])
  expect(failuresOf({ failedSeeds: [], missedKinds: ['ring'] })).toEqual(['not run: ring'])
})
