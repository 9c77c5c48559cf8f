import{ha as n}from"./chunk-AXP36AY5.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
