/** Launches the locally installed Chromium with playwright-core, which does not bundle a browser. */
import { existsSync } from 'node:fs'
import { type Browser, chromium, type Page } from 'playwright-core'

const candidatePaths = [
  process.env['CHROMIUM'] ?? '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
]
const executablePath = candidatePaths.find((path) => existsSync(path))

export const hasBrowser = executablePath !== undefined

export async function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: executablePath ?? '',
    // Chromium's sandbox does not work as root.
    chromiumSandbox: process.getuid?.() !== 0,
    args: [
      '--disable-gpu',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
    ],
  })
}

/** Waits for the console's user menu. The principal alone is ambiguous, because error messages also contain it. */
export async function waitForLogin(page: Page, user: string): Promise<void> {
  await page.getByText(`User:${user} Log out`).waitFor()
}
