// The peer of the rows `browser.*`: `node playwright_form.mjs CHROMIUM URL WORD COUNT` prints the basket as JSON.
//
// `WIDE_NPM_DIR` is the folder in which `playwright-core` is installed.

import { createRequire } from 'node:module';

const { chromium } = createRequire(`${process.env.WIDE_NPM_DIR}/`)('playwright-core');
const [executablePath, url, word, count] = process.argv.slice(2);

const browser = await chromium.launch({
  executablePath,
  // Chromium refuses to start as root with its sandbox. Fleet makes the same exception.
  chromiumSandbox: process.getuid?.() !== 0,
  args: ['--disable-background-networking'],
});

try {
  const page = await browser.newPage();
  await page.goto(url);

  for (let position = 0; position < Number(count); position++) {
    await page.getByLabel('Article').fill(`${word}-${position}`);
    await page.getByRole('button', { name: 'Add' }).click();
  }

  console.log(JSON.stringify(await page.locator('#basket').innerText()));
} finally {
  await browser.close();
}
