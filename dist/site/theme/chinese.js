// The menus of the Chinese pages. VitePress's locales are not used, because they would split the search by language.

const CHINESE_SECTION = '简体中文';

// The sections of docs/README.md. Their pages are in English, and keep their titles.
const SECTIONS = {
  Overview: '概览',
  'All pages': '全部页面',
  Start: '入门',
  Jobs: '作业',
  Administration: '管理',
  'Several servers': '多台服务器',
  Reference: '参考',
  Development: '开发',
};

const LABELS = {
  nav: [
    { text: '快速上手', link: '/zh-CN/quick-start' },
    { text: 'English', link: '/' },
  ],
  outlineTitle: '本页目录',
  docFooter: { prev: '上一页', next: '下一页' },
  sidebarMenuLabel: '菜单',
  returnToTopLabel: '回到顶部',
  skipToContentLabel: '跳到正文',
  darkModeSwitchLabel: '外观',
  darkModeSwitchTitle: '切换到深色模式',
  lightModeSwitchTitle: '切换到浅色模式',
};

const SEARCH_LABELS = {
  button: { buttonText: '搜索', buttonAriaLabel: '搜索' },
  modal: {
    displayDetails: '显示详情',
    resetButtonTitle: '清除',
    backButtonTitle: '关闭搜索',
    noResultsText: '没有找到',
    footer: { selectText: '打开', navigateText: '切换', closeText: '关闭' },
  },
};

function chineseSidebar(sections) {
  const chinese = sections.find((section) => section.text === CHINESE_SECTION);
  const english = sections
    .filter((section) => section !== chinese)
    .map((section) => ({ ...section, text: `${SECTIONS[section.text] ?? section.text}（英文）`, collapsed: true }));
  return [{ ...chinese, collapsed: false }, ...english];
}

/** Returns the theme's settings for the page at this path. */
export function themeOfPage(theme, path) {
  if (!path.includes('zh-CN')) return theme;
  return {
    ...theme,
    ...LABELS,
    sidebar: chineseSidebar(theme.sidebar),
    search: { ...theme.search, options: { ...theme.search.options, translations: SEARCH_LABELS } },
  };
}
