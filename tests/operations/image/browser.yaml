# Only a browser that runs scripts shows this text.
document: {dsl: 1.0.3, namespace: tests, name: browser, version: 1.0.0}
do:
  - open:
      call: browser.open
      with: {url: 'data:text/html,<p></p><script>document.querySelector("p").append("The answer is ", 6 * 7)</script>'}
  - read:
      call: browser.read
      with: {selector: p}
