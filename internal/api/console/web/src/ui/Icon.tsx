const circle = "M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0";

const paths = {
  search: "M17 10.5a6.5 6.5 0 1 1-13 0 6.5 6.5 0 0 1 13 0M15.5 15.5 20 20",
  topics: "M4 6h16M4 12h16M4 18h10",
  groups: "M12 8a3 3 0 1 1-6 0 3 3 0 0 1 6 0M3 19c0-6 12-6 12 0M16 5c3 1 3 5 0 6M18 15c2 .5 3 2 3 4",
  cluster: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  key: "M12 15a4 4 0 1 1-8 0 4 4 0 0 1 8 0M11 12l9-8M17 7l3 3",
  plus: "M12 5v14M5 12h14",
  minus: "M5 12h14",
  close: "M6 6l12 12M18 6 6 18",
  right: "m9 6 6 6-6 6",
  down: "m6 9 6 6 6-6",
  up: "m6 15 6-6 6 6",
  play: "M7 5v14l12-7z",
  pause: "M8 5v14M16 5v14",
  clock: `${circle}M12 7v5l3 2`,
  link: "M10 14l4-4M11 7l2-2c4-4 10 2 6 6l-2 2M13 17l-2 2c-4 4-10-2-6-6l2-2",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7 10l5 5 5-5M5 20h14",
  replay: "M4 5v5h5M4.5 10A8 8 0 1 1 5 16",
  column: "M4 5h16v14H4zM10 5v14",
  chart: "M6 20v-7M12 20V5M18 20V10",
  around: "M4 12h16M9 7l3-3 3 3M9 17l3 3 3-3",
  warning: "M12 4 2.5 20h19zM12 10v4M12 17h.01",
  ok: `${circle}M8 12.5l3 3 5-6`,
  info: `${circle}M12 11v5M12 8h.01`,
  theme: `${circle}M12 3v18M12 9l5-4M12 14l8-6M12 19l9-7`,
};

export type IconName = keyof typeof paths;

export const Icon = ({ name }: { name: IconName }) => (
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    <path d={paths[name]} />
  </svg>
);
