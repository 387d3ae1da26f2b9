/** The stylesheet of the pages of links, in the console's colours. It is inline, so a page is one request. */
export const PAGE_STYLE = `
:root {
  color-scheme: light dark;
  --surface: light-dark(#fff, #161a22);
  --line: light-dark(#e3e6ec, #262c38);
  --soft: light-dark(#465065, #adb6c6);
  font: 400 15px / 1.5 Inter, ui-sans-serif, system-ui, sans-serif;
  background: light-dark(#f3f4f7, #0e1117);
  color: light-dark(#151a25, #e9ecf2);
}
* { box-sizing: border-box; }
body, h1, p, pre { margin: 0; }
main { display: grid; grid-template-columns: minmax(0, 1fr); gap: 16px; max-width: 992px; margin: 0 auto; padding: 40px 16px; }
header { display: flex; flex-wrap: wrap; align-items: center; gap: 12px 24px; }
header div { flex: 1 1 240px; min-width: 0; }
h1 { font-size: 22px; line-height: 30px; font-weight: 620; letter-spacing: -0.014em; }
h1, nav, td:first-child { overflow-wrap: anywhere; }
p, nav, th, .soft { color: var(--soft); }
a { color: light-dark(#2748bd, #9db2ff); text-underline-offset: 2px; }
td a { display: inline-block; padding: 2px 0; min-width: 24px; text-decoration: none; }
td a:hover { text-decoration: underline; }
.button { justify-self: start; padding: 9px 20px; border-radius: 6px; background: light-dark(#2b4fcb, #4465dd); color: #fff; font-weight: 550; text-decoration: none; }
.button:hover { background: light-dark(#203fa9, #3857cc); }
.card { border: 1px solid var(--line); border-radius: 10px; background: var(--surface); overflow: hidden; }
.notice { display: grid; gap: 8px; padding: 56px 24px; text-align: center; }
img, video { display: block; max-width: 100%; max-height: 76vh; margin: 0 auto; }
audio { display: block; width: calc(100% - 48px); margin: 24px; }
iframe { display: block; width: 100%; height: 78vh; border: 0; }
pre { padding: 16px; font: 13px / 1.5 ui-monospace, monospace; white-space: pre-wrap; overflow-wrap: anywhere; }
table { width: 100%; border-collapse: collapse; }
th, td { padding: 6px 16px; text-align: left; }
th { font-size: 13px; font-weight: 550; }
tbody td { border-top: 1px solid var(--line); }
th + th, td + td { width: 1%; text-align: right; white-space: nowrap; font-variant-numeric: tabular-nums; }
footer { color: var(--soft); font-size: 13px; }
@media (max-width: 600px) {
  main { padding-top: 20px; }
  th, td { padding: 6px 10px; }
  .optional { display: none; }
}
`;
