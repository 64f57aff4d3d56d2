// Tells the test where the elements with `data-mark` are on the screen. The recorder does not know that attribute.

let origin = null;
addEventListener("message", ({ data }) => (origin = data));

// Where the page has seen the pointer since the last report.
let pointer = null;
addEventListener("pointermove", (event) => (pointer = event), true);

const all = (root) => [...root.querySelectorAll("*")].flatMap((own) => [own, ...(own.shadowRoot ? all(own.shadowRoot) : [])]);

function tell() {
  if (window === top) origin = [screenX + (outerWidth - innerWidth) / 2, screenY + outerHeight - innerHeight];
  if (!origin) return;
  const marks = new URLSearchParams();
  for (const element of all(document)) {
    const { left, top, width, height } = element.getBoundingClientRect();
    element.contentWindow?.postMessage([origin[0] + left, origin[1] + top], "*");
    const name = element.dataset?.mark + (element.matches("select:open") ? "-open" : "");
    const point = [origin[0] + left + width / 2, origin[1] + top + height / 2].map(Math.round);
    if (!element.dataset?.mark || !width) continue;
    marks.set(name, point.join(" "));
    if (element.matches(":focus")) marks.set(`${name}-focus`, point.join(" "));
    const distance = pointer ? Math.hypot(pointer.clientX - left - width / 2, pointer.clientY - top - height / 2) : Infinity;
    if (distance < Math.max(3, Math.min(width, height) / 2)) marks.set(`${name}-pointed`, point.join(" "));
  }
  pointer = null;
  new Image().src = `/marks?${marks}&time=${performance.now()}`;
}

if (!navigator.userAgent.includes("Headless")) setInterval(tell, 80);
