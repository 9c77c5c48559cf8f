import{Sa as n}from"./chunk-F2WDEPBI.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
